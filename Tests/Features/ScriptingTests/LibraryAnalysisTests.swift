import Testing

@testable import Scripting

struct LibraryAnalysisTests {
    /// The reach of the function `f`.
    private func reach(_ code: String, of function: String = "f") -> KeyReach {
        LibraryAnalysis(Source(Array("#!lua name=library\n\(code)".utf8))).reach(of: Array(function.utf8))
    }

    private static let get = "local function get(keys) return redis.call('get', keys[1]) end "

    @Test(arguments: [
        "redis.register_function('f', function(keys, args) return redis.call('incrby', keys[1], args[1]) end)",
        "server.register_function('f', function(k) local a = k[1] redis.call('del', a, unpack(k)) end)",
        "redis.register_function('f', function() return 1 end)",
        "redis.register_function('f', function(_, args) for _, a in ipairs(args) do redis.call('echo', a) end end)",
        "redis.register_function('f', function(keys) pcall(function() redis.call('get', keys[1]) end) end)",
        "local g = function(KEYS) return redis.call('get', KEYS[1]) end redis.register_function('f', g)",
        get + "redis.register_function('f', get)",
        get + "redis.register_function{function_name = 'f', callback = get, flags = {'no-writes'}}",
        get + "redis.register_function({callback = get, function_name = 'f'})",
        get + "redis.register_function('f', function(keys) return get(keys) end)",
    ])
    func proves(_ code: String) { #expect(reach(code) == .declared) }

    @Test(arguments: [
        "redis.register_function('f', function(keys, args) return redis.call('get', args[1]) end)",
        "redis.register_function('f', function(args, keys) return redis.call('get', keys[1]) end)",
        "redis.register_function('f', function(keys) keys[1] = 'a' redis.call('get', keys[1]) end)",
        "redis.register_function('f', function(keys, args) keys = args redis.call('get', keys[1]) end)",
        "redis.register_function('f' .. '', function(keys) redis.call('get', 'a') end)",
        "local add = redis.register_function add('f', function(keys) redis.call('get', keys[1]) end)",
        "local old redis.register_function('f', function(keys) "
            + "old = old or function() redis.call('get', keys[1]) end old() end)",
        "local call redis.register_function('g', function() call = redis.call end) "
            + "redis.register_function('f', function() call('get', 'a') end)",
        "local function change(list) list[1] = 'a' end "
            + "redis.register_function('f', function(keys) change(keys) redis.call('get', keys[1]) end)",
        "local function g(keys) redis.call('get', 'a') end redis.register_function('g', g) "
            + "redis.register_function('f', function(keys) g(keys) end)",
        get
            + "redis.register_function('g', get) redis.register_function('f', function(keys, args) get(args) end)",
        get
            + "redis.register_function('g', get) redis.register_function('f', function() pcall(get, {'a'}) end)",
    ])
    func givesUp(_ code: String) { #expect(reach(code) == .unknown) }

    @Test func judgesEachFunctionByItself() {
        let code =
            Self.get + "redis.register_function('f', get) "
            + "redis.register_function('g', function(keys) return redis.call('scan', 0) end)"
        #expect(reach(code) == .declared && reach(code, of: "g") == .keyspace)
    }

    @Test func survivesEveryPrefixOfALibrary() {
        let code =
            Self.get + "local h = function(keys) pcall(function() get(keys, 1) end) end "
            + "redis.register_function({function_name = 'f', callback = h})"
        #expect((0...code.count).map { reach(String(code.prefix($0))) }.last == .declared)
    }
}
