/// Extends `KeyAnalysis` to a library, whose functions get their keys as the first parameter.
///
/// The names of those parameters take the place of KEYS. Such a name may be bound only as the first parameter of a function that is
/// sure to get the keys there: a callback, or a local function that is only ever called as `helper(keys, …)`.
///
/// A command on a computed key counts against one function if it stands directly in a callback that nothing else calls. Anything
/// else that the proof cannot follow counts against the whole library.
struct LibraryAnalysis {
    /// A function literal.
    private struct Function {
        /// Its first parameter's token.
        var parameter: Int
        /// The names that it is registered under; nil for one that is computed.
        var registrations: [String?] = []
        var isCalled = false
    }

    /// By the token `function`: those that always get the keys as their first argument.
    private var functions: [Int: Function] = [:]
    /// Tokens where the keys are passed to one of `functions`.
    private var passedKeys: Set<Int> = []
    /// The functions that may use other keys; nil if all may.
    private var unproven: Set<String>?
    private var namesKeyspaceCommand = true

    init(_ source: Source) {
        guard let tokens = LuaToken.all(in: source) else { return }
        namesKeyspaceCommand = KeyAnalysis.namesKeyspaceCommand(tokens)
        var code = KeyAnalysis(structureOf: tokens)
        let keyLists = findFunctions(in: code)
        code.followKeys(in: keyLists, parameters: functions.values.map(\.parameter))
        unproven = findUnproven(in: code)
    }

    func reach(of function: [UInt8]) -> KeyReach {
        if unproven?.contains(String(decoding: function, as: UTF8.self)) == false { return .declared }
        return namesKeyspaceCommand ? .keyspace : .unknown
    }

    // MARK: Who gets the keys

    /// Fills `functions`, and returns the names that the callbacks give their keys.
    private mutating func findFunctions(in code: KeyAnalysis) -> Set<String> {
        let callbacks = code.callbacks
        var uses: [String: [Int]] = [:]
        for index in code.tokens.indices {
            if let name = code.variable(at: index) { uses[name, default: []].append(index) }
        }
        var calls: [Int: [Int]] = [:]
        for start in uses["function"] ?? [] {
            guard let end = code.closers[start] else { continue }
            var function = Function(parameter: code[start + 1] == .symbol("(") ? start + 2 : start + 3)
            if let name = callbacks[start] {
                function.registrations = [name]
            } else if let place = code.localName(ofFunctionAt: start), let name = code.variable(at: place),
                let others = uses.removeValue(forKey: name)?.filter({ $0 != place }),
                others.allSatisfy({ $0 > end })
            {
                function.registrations = others.compactMap { callbacks[$0] }
                calls[start] = others.filter { callbacks[$0] == nil }
                function.isCalled = calls[start]?.isEmpty == false
            } else {
                continue
            }
            functions[start] = function
        }
        let registered = functions.values.filter { !$0.registrations.isEmpty }
        let keyLists = Set(registered.compactMap { code.variable(at: $0.parameter) }).subtracting(["_"])
        for (start, places) in calls {
            let passesKeys = places.allSatisfy { place in
                code[place - 1] != .name("function") && code[place + 1] == .symbol("(")
                    && code.variable(at: place + 2).map(keyLists.contains) == true
                    && (code[place + 3] == .symbol(",") || code[place + 3] == .symbol(")"))
            }
            let parameter = functions[start].flatMap { code.variable(at: $0.parameter) }
            if !passesKeys || !places.isEmpty && parameter.map(keyLists.contains) != true {
                functions[start] = nil
            } else {
                passedKeys.formUnion(places.map { $0 + 2 })
            }
        }
        return keyLists
    }

    // MARK: The proof

    private func findUnproven(in code: KeyAnalysis) -> Set<String>? {
        var unproven: Set<String> = []
        // The functions around a token, innermost last. One that is passed straight to `pcall` is a part of its caller.
        var open: [Int] = []
        let hasPcall = !code.reboundNames.contains("pcall")
        for index in code.tokens.indices {
            if let start = open.last, code.closers[start] == index { open.removeLast() }
            guard let name = code.variable(at: index) else { continue }
            if name == "function", !(hasPcall && code.isProtectedCall(ofFunctionAt: index)) {
                open.append(index)
            }
            let function = open.last.flatMap { functions[$0] }
            // A closure may outlive the call whose keys it has captured.
            if function == nil, open.count > 1, code.holdsKeys(name) { return nil }
            if passedKeys.contains(index) || code.isSafe(at: index) { continue }
            guard let function, !function.isCalled, code.holdsKeys(name) || code.isCommand(at: index)
            else { return nil }
            for registration in function.registrations {
                guard let registration else { return nil }
                unproven.insert(registration)
            }
        }
        return unproven
    }
}

extension KeyAnalysis {
    /// The first token of each callback that is passed to `redis.register_function` outside any function, with the function's
    /// name if that is a literal.
    fileprivate var callbacks: [Int: String?] {
        var found: [Int: String?] = [:]
        var index = 0
        while index < tokens.count {
            if let (name, callback) = registration(at: index),
                callback.count == 1 || closers[callback.lowerBound] == callback.upperBound - 1
            {
                var literal: String?
                if let name, name.count == 1, case .string(let text) = self[name.lowerBound] {
                    literal = text
                }
                found.updateValue(literal, forKey: callback.lowerBound)
            }
            index = (self[index] == .name("function") ? closers[index] ?? index : index) + 1
        }
        return found
    }

    private func registration(at index: Int) -> (name: Range<Int>?, callback: Range<Int>)? {
        guard variable(at: index) == "redis" || variable(at: index) == "server",
            self[index + 1] == .symbol("."), self[index + 2] == .name("register_function")
        else { return nil }
        let start = self[index + 3] == .symbol("(") && self[index + 4] == .symbol("{") ? index + 4 : index + 3
        guard let list = arguments(openedAt: start) else { return nil }
        if self[start] == .symbol("(") { return list.count == 2 ? (list[0], list[1]) : nil }
        func field(_ name: String) -> Range<Int>? {
            list.last {
                $0.count > 2 && self[$0.lowerBound] == .name(name) && self[$0.lowerBound + 1] == .symbol("=")
            }?.dropFirst(2)
        }
        // Otherwise the table may reach more than `register_function`.
        guard start == index + 3 || closers[start].map({ $0 + 1 }) == closers[index + 3] else { return nil }
        return field("callback").map { (field("function_name"), $0) }
    }

    /// The token of `name` in `local function name(` or `local name = function(`, outside any block.
    fileprivate func localName(ofFunctionAt start: Int) -> Int? {
        guard depths[start] == 0, let end = closers[start] else { return nil }
        if self[start - 1] == .name("local") { return start + 1 }
        let isAssigned = self[start - 3] == .name("local") && self[start - 1] == .symbol("=")
        return isAssigned && endsExpression(self[end + 1]) ? start - 2 : nil
    }

    /// `pcall(function() … end)`
    fileprivate func isProtectedCall(ofFunctionAt start: Int) -> Bool {
        variable(at: start - 2) == "pcall" && self[start - 1] == .symbol("(")
            && closers[start].map { $0 + 1 } == closers[start - 1]
    }

    /// `redis.call(` or `redis.pcall(`
    fileprivate func isCommand(at index: Int) -> Bool {
        (variable(at: index) == "redis" || variable(at: index) == "server")
            && self[index + 1] == .symbol(".") && self[index + 3] == .symbol("(")
    }
}
