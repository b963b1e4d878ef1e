import CommandSpecs
import Wire

/// Which commands a selector allows, and the rules that led there.
struct CommandRules: Sendable {
    /// By `CommandCatalog` index.
    private var allowed: [Bool]
    /// `+select|0`: the lower-case first arguments with which an otherwise denied command is allowed.
    private var firstArguments: [Int: [[UInt8]]] = [:]
    /// `+@all` or `-@all`, then each later rule that no other has replaced.
    private(set) var words: [[UInt8]]

    init(allowingAll isAllowed: Bool) {
        allowed = Array(repeating: isAllowed, count: CommandCatalog.specs.count)
        words = [Array((isAllowed ? "+@all" : "-@all").utf8)]
    }

    var allowsAll: Bool { !allowed.contains(false) }

    /// The rules deny `SLOWLOG GET` and do not name Valkey's `COMMANDLOG`, which shows the same. So they were written for Redis.
    var withholdsSlowLog: Bool {
        !allowed[CommandCatalog.index(of: SubcommandID.slowlogGet)]
            && !words.contains { $0.starts(with: "+commandlog".utf8) }
    }

    func allows(_ index: Int) -> Bool { allowed[index] }

    func allows(_ index: Int, _ arguments: borrowing Arguments) -> Bool {
        if allowed[index] { return true }
        guard arguments.count > 1, let words = firstArguments[index] else { return false }
        let length = arguments[1].byteCount
        return words.contains { $0.count == length } && words.contains(arguments[1].copied().folded)
    }

    /// - Parameter rule: begins with `+` or `-`, and is in lower case.
    mutating func apply(_ rule: [UInt8]) throws(RuleError) {
        let isAllowed = rule.first == UInt8(ascii: "+")
        let target = rule.dropFirst()
        if target.text == "@all" { return self = CommandRules(allowingAll: isAllowed) }
        let indices =
            target.first == UInt8(ascii: "@")
            ? CommandCatalog.indices(inCategory: target.dropFirst().text)
            : CommandCatalog.indices(named: target.text)
        if let indices {
            for index in indices { (allowed[index], firstArguments[index]) = (isAllowed, nil) }
        } else {
            guard isAllowed else { throw .unknownCommand }
            try allowFirstArgument(target)
        }
        words.removeAll { $0.dropFirst() == target || $0.dropFirst().starts(with: target + "|".utf8) }
        words.append(rule)
    }

    private mutating func allowFirstArgument(_ target: ArraySlice<UInt8>) throws(RuleError) {
        guard let bar = target.lastIndex(of: UInt8(ascii: "|")),
            let index = CommandCatalog.indices(named: target[..<bar].text)?.first
        else { throw .unknownCommand }
        let (spec, argument) = (CommandCatalog.specs[index], Array(target[(bar + 1)...]))
        guard spec.subcommand == nil else {
            throw RuleError("Allowing first-arg of a subcommand is not supported")
        }
        guard !argument.isEmpty, argument.isOneWord else { throw .syntax }
        guard spec.subcommands.isEmpty else { throw .unknownCommand }
        if firstArguments[index]?.contains(argument) != true {
            firstArguments[index, default: []].append(argument)
        }
    }
}
