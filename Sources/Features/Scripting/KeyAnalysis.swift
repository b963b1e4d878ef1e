import Commands

/// Which keys a script can touch, as far as its text tells.
package enum KeyReach: Sendable {
    /// Only those in KEYS.
    case declared
    /// It may compute key names.
    case unknown
    /// It names a command that looks at all shards, such as SCAN.
    case keyspace

    init(of source: Source) {
        let tokens = LuaToken.all(in: source)
        if let tokens, KeyAnalysis(tokens).usesOnlyDeclaredKeys {
            self = .declared
        } else {
            self = KeyAnalysis.namesKeyspaceCommand(tokens) ? .keyspace : .unknown
        }
    }
}

/// Proves that a script touches only its declared keys, or gives up. The proof has three parts:
///
/// 1. Commands are reached only as `redis.call('name', …)` or `redis.pcall('name', …)`.
/// 2. Each argument where that command takes a key is `KEYS[…]`, or a variable that is only ever bound to one.
/// 3. KEYS is only read.
///
/// Isolation does not rest on it: the node checks each key that a script uses on one core.
struct KeyAnalysis {
    let tokens: [LuaToken]
    /// By token: where the bracket that it opens is closed.
    private(set) var closers: [Int: Int] = [:]
    /// By token: how many brackets and blocks are open around it.
    private(set) var depths: [Int] = []
    /// The variables that hold the declared keys: KEYS, or parameters of a library's functions.
    private var keyLists: Set<String> = []
    /// By token: whether a comma or `=` behind it can belong to an assignment or a declaration.
    private var isAtStatementLevel: [Bool] = []
    /// Tokens of the statements that bind variables to keys, and those variables.
    private var bindingTokens: Set<Int> = []
    private var keyVariables: Set<String> = []
    /// Lua's functions that only read a table, unless the script has taken their names.
    private var readers: Set<String> = ["ipairs", "pairs", "unpack"]

    /// These lead to `redis` or KEYS without naming them.
    private static let escapes: Set<String> = ["_G", "load", "loadstring"]
    private static let keylessCommands: Set<CommandID> = [.echo, .ping, .publish, .select, .time]

    init(_ tokens: [LuaToken]) {
        self.init(structureOf: tokens)
        followKeys(in: ["KEYS"], parameters: [])
    }

    /// `followKeys` completes it.
    init(structureOf tokens: [LuaToken]) {
        self.tokens = tokens
        matchBrackets()
    }

    /// - Parameter parameters: the tokens of parameters that always get the declared keys.
    mutating func followKeys(in lists: Set<String>, parameters: [Int]) {
        keyLists = lists
        bindingTokens = Set(parameters.filter(isKeyList))
        readers.subtract(reboundNames)
        for index in tokens.indices {
            if tokens[index] == .name("local") { noteLocals(at: index) }
            if tokens[index] == .name("for") { noteLoop(at: index) }
        }
        keyVariables.subtract(reboundNames)
    }

    var reboundNames: [String] { tokens.indices.filter(isRebound).compactMap(variable) }

    var usesOnlyDeclaredKeys: Bool { tokens.indices.allSatisfy(isSafe) }

    /// Whether a token keeps to the three rules.
    func isSafe(at index: Int) -> Bool {
        switch variable(at: index) {
        case "redis", "server": isSafeUseOfRedis(at: index)
        case let name? where Self.escapes.contains(name): false
        default: !isKeyList(at: index) || isSafeUseOfKeys(at: index)
        }
    }

    func holdsKeys(_ variable: String) -> Bool {
        keyLists.contains(variable) || keyVariables.contains(variable)
    }

    private func isKeyList(at index: Int) -> Bool { variable(at: index).map(keyLists.contains) == true }

    /// Whether the first argument of some call is the name of a command for all shards. True without tokens.
    static func namesKeyspaceCommand(_ tokens: [LuaToken]?) -> Bool {
        guard let tokens else { return true }
        return zip(tokens, tokens.dropFirst()).contains { before, token in
            guard before == .symbol("("), let command = command(named: token) else { return false }
            if case .everyShard = CommandTable.profile(of: command).route { return true }
            return command == .sort || command == .sortRO
        }
    }

    private static func command(named token: LuaToken) -> CommandID? {
        guard case .string(let name?) = token else { return nil }
        let bytes = Array(name.utf8)
        return CommandTable.find(bytes.span.raw)
    }

    // MARK: Structure

    subscript(index: Int) -> LuaToken {
        tokens.indices.contains(index) ? tokens[index] : .symbol(";")
    }

    /// The name at a place, unless it is a field's.
    func variable(at index: Int) -> String? {
        guard case .name(let name) = self[index], self[index - 1] != .symbol("."),
            self[index - 1] != .symbol(":")
        else { return nil }
        return name
    }

    private mutating func matchBrackets() {
        var open: [(index: Int, holdsStatements: Bool)] = []
        var awaitsParameters = false
        for (index, token) in tokens.enumerated() {
            isAtStatementLevel.append(open.last?.holdsStatements ?? true)
            depths.append(open.count)
            switch token {
            case .name("function"), .name("do"), .name("if"), .name("repeat"):
                open.append((index, true))
                awaitsParameters = token == .name("function")
            case .symbol("("), .symbol("["), .symbol("{"):
                open.append((index, awaitsParameters))
                awaitsParameters = false
            case .name("end"), .name("until"), .symbol(")"), .symbol("]"), .symbol("}"):
                if let opener = open.popLast() { closers[opener.index] = index }
            default: break
            }
        }
    }

    /// Where `KEYS[…]` that begins at a place ends.
    private func endOfKey(at index: Int) -> Int? {
        isKeyList(at: index) && self[index + 1] == .symbol("[") ? closers[index + 1] : nil
    }

    // MARK: Variables

    /// `local a, b = KEYS[1], KEYS[2]`, as far as the values are that simple.
    private mutating func noteLocals(at start: Int) {
        var names: [Int] = []
        var place = start
        repeat {
            names.append(place + 1)
            place += 2
        } while self[place] == .symbol(",")
        guard self[place] == .symbol("=") else { return }
        for name in names {
            guard case .name = self[place + 1],
                self[place + 2] == .symbol("[") || self[place + 2] == .symbol("("),
                let end = closers[place + 2], endsExpression(self[end + 1])
            else { return }
            if endOfKey(at: place + 1) != nil, let variable = variable(at: name) {
                keyVariables.insert(variable)
                bindingTokens.formUnion([name, place + 1])
            }
            place = end + 1
            guard self[place] == .symbol(",") else { return }
        }
    }

    func endsExpression(_ next: LuaToken) -> Bool {
        guard case .name(let word) = next else { return next == .symbol(",") || next == .symbol(";") }
        return word != "and" && word != "or"
    }

    /// `for _, key in ipairs(KEYS) do`
    private mutating func noteLoop(at start: Int) {
        guard self[start + 2] == .symbol(","), let name = variable(at: start + 3),
            self[start + 4] == .name("in"),
            isReadOfAllKeys(at: start + 7), self[start + 5] != .name("unpack"), self[start + 9] == .name("do")
        else { return }
        keyVariables.insert(name)
        bindingTokens.insert(start + 3)
    }

    /// Whether a variable may get another value here. Errs towards yes.
    private func isRebound(at index: Int) -> Bool {
        guard isAtStatementLevel[index], !bindingTokens.contains(index) else { return false }
        let declarers: [LuaToken] = [
            .name("local"), .name("function"), .name("for"), .symbol(","), .symbol("("),
        ]
        return declarers.contains(self[index - 1]) || isAssigned(endingAt: index)
    }

    private func isAssigned(endingAt end: Int) -> Bool {
        self[end + 1] == .symbol("=") || self[end + 1] == .symbol(",")
    }

    /// `ipairs(KEYS)`, `pairs(KEYS)`, `unpack(KEYS)`
    private func isReadOfAllKeys(at index: Int) -> Bool {
        isKeyList(at: index) && self[index - 1] == .symbol("(") && self[index + 1] == .symbol(")")
            && variable(at: index - 2).map(readers.contains) == true
    }

    private func isSafeUseOfKeys(at index: Int) -> Bool {
        if self[index - 1] == .symbol("#") || bindingTokens.contains(index) { return true }
        if let end = endOfKey(at: index) { return !isAtStatementLevel[index] || !isAssigned(endingAt: end) }
        // `pairs` returns the table, so only a loop may take its results.
        guard isReadOfAllKeys(at: index) else { return false }
        return self[index - 2] == .name("unpack")
            || self[index - 3] == .name("in") && self[index + 2] == .name("do")
    }

    // MARK: Calls

    private func isSafeUseOfRedis(at index: Int) -> Bool {
        guard self[index + 1] == .symbol(".") else { return false }
        guard self[index + 2] == .name("call") || self[index + 2] == .name("pcall") else { return true }
        guard self[index + 3] == .symbol("("), let arguments = arguments(openedAt: index + 3),
            arguments[0].count == 1, let command = Self.command(named: self[index + 4])
        else { return false }
        let profile = CommandTable.profile(of: command)
        if profile.route == .connection { return Self.keylessCommands.contains(command) }
        let keys = profile.keys
        guard keys.first > 0, !profile.flags.contains(.movableKeys),
            arguments.count > max(keys.first, keys.last),
            let last = arguments.last
        else { return false }
        // The last argument may stand for any number of values.
        let isOpenEnded =
            last.count > 1 && self[last.upperBound - 1] != .symbol("]")
            || self[last.lowerBound] == .symbol("...")
        if keys.last < 0, isOpenEnded, !isKey(last) { return false }
        let end = keys.last < 0 ? arguments.count : Int(keys.last) + 1
        return stride(from: Int(keys.first), to: end, by: Int(keys.step)).allSatisfy { isKey(arguments[$0]) }
    }

    func arguments(openedAt start: Int) -> [Range<Int>]? {
        guard let end = closers[start] else { return nil }
        var arguments: [Range<Int>] = []
        var (first, place) = (start + 1, start + 1)
        while place < end {
            if tokens[place] == .symbol(",") {
                arguments.append(first..<place)
                first = place + 1
            }
            place = (closers[place] ?? place) + 1
        }
        return arguments + [first..<end]
    }

    private func isKey(_ argument: Range<Int>) -> Bool {
        let first = argument.lowerBound
        if argument.count == 1, let name = variable(at: first) { return keyVariables.contains(name) }
        if argument.count == 4, self[first] == .name("unpack") { return isReadOfAllKeys(at: first + 2) }
        return endOfKey(at: first) == argument.upperBound - 1
    }
}
