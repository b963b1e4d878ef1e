import Hooks
import Scripting
import Testing
import Wire

private func script(_ text: String) throws -> (script: Script, digest: SHA1) {
    let bytes = Array(text.utf8)
    let digest = SHA1(of: bytes.span.raw)
    return (try Script(bytes.span.raw, digest: digest), digest)
}

struct KeyAnalysisTests {
    @Test(arguments: [
        "return 1",
        "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end",
        "local key, limit = KEYS[1], tonumber(ARGV[1]) if redis.call('INCR', key) > limit then return key end",
        "local a, b = KEYS[1], KEYS[2] redis.pcall('rename', a, b)",
        "for _, key in ipairs(KEYS) do redis.call('set', key, unpack(ARGV)) end",
        "for i = 1, #KEYS do redis.call('mset', KEYS[i], ARGV[i]) end return redis.call('del', unpack(KEYS))",
        "-- redis.call('get', 'x')\n--[==[ _G ]==] return redis.call('publish', 'KEYS', \"\\\" redis\")",
    ])
    func proves(_ text: String) throws { #expect(try script(text).script.reach == .declared) }

    @Test(arguments: [
        "redis.call('get', 'a')",
        "redis.call('get', KEYS[1] .. 'x')",
        "redis.call(ARGV[1], KEYS[1])",
        "redis.call('get' .. 'del', KEYS[1])",
        "redis.call('rename', KEYS[1], ARGV[1])",
        "redis.call('del', KEYS[1], unpack(ARGV))",
        "redis.call('mset', KEYS[1], unpack(ARGV))",
        "redis.call('object', unpack(ARGV))",
        "local call = redis.call call('get', 'a')",
        "local r = redis r.call('get', 'a')",
        "_G['redis'].call('get', 'a')",
        "loadstring(ARGV[1])()",
        "KEYS[1] = 'a' redis.call('get', KEYS[1])",
        "local x; KEYS[1], x = 'a', 1 redis.call('get', KEYS[1])",
        "table.insert(KEYS, 'a') redis.call('get', KEYS[2])",
        "local KEYS = ARGV redis.call('get', KEYS[1])",
        "local _, t = pairs(KEYS) t[1] = 'a' redis.call('get', KEYS[1])",
        "local function unpack() return 'a' end redis.call('get', unpack(KEYS))",
        "local key = KEYS[1] .. 'x' redis.call('get', key)",
        "local key = KEYS[9] or 'a' redis.call('get', key)",
        "local key = KEYS[1] key = 'a' redis.call('get', key)",
        "local key = KEYS[1] for _, key in ipairs(ARGV) do redis.call('get', key) end",
        "local key = KEYS[1] pcall(function(key) redis.call('get', key) end, 'a')",
        "local key = KEYS[1] pcall(function() key = 'a' end) redis.call('get', key)",
        "for key, _ in ipairs(KEYS) do redis.call('get', key) end",
    ])
    func givesUp(_ text: String) throws { #expect(try script(text).script.reach == .unknown) }

    @Test func seesCommandsForAllShards() throws {
        #expect(try script("local call = redis.call call('SCAN', 0)").script.reach == .keyspace)
    }

    @Test func survivesEveryPrefixOfAScript() throws {
        let text =
            "local a, b = KEYS[1], f('\\'') --[=[ x ]=] for _, k in ipairs(KEYS) do redis.call('del', a, k) end"
        let reaches = try (0...text.count).map { try script(String(text.prefix($0))).script.reach }
        #expect(reaches.last == .declared && reaches.contains(.unknown))
    }
}

struct ScriptCacheTests {
    @Test func dropsOldEvaluatedScriptsAndKeepsLoadedOnes() throws {
        let cache = ScriptCache()
        var view = ScriptCache.View()
        let scripts = try (0...ScriptCache.evaluatedMax).map { try script("\($0)") }
        for (script, digest) in scripts.dropLast() { try cache.add(script, as: digest, isLoaded: false) }
        try cache.add(scripts[1].script, as: scripts[1].digest, isLoaded: true)
        #expect(view.find(scripts[0].digest, in: cache) != nil)
        let newest = try #require(scripts.last)
        try cache.add(newest.script, as: newest.digest, isLoaded: false)
        #expect(view.find(scripts[0].digest, in: cache) == nil)
        #expect(view.find(scripts[1].digest, in: cache) != nil)
        #expect(view.find(newest.digest, in: cache) != nil)
    }
}
