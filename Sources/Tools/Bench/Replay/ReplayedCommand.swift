import Commands
import Wire

/// What a replay has to know of a command or subcommand. It comes from the command table.
final class ReplayedCommand {
    let name: String
    /// Nil for one that the table lacks, such as a module's.
    let id: CommandID?
    /// It administers a server, logs in, or changes what a connection's replies mean.
    private(set) var isLeftOut = false
    private(set) var subscribes = false
    /// In a cluster it concerns every primary.
    private(set) var isForAllShards = false
    private(set) var isWrite = false
    private(set) var rule = ReplyRule.exact
    /// Its place among the tally's commands, once it has been answered.
    var row: Int?

    init(unknown name: String) {
        (self.name, id) = (name, nil)
        isLeftOut = Self.leftOut.contains(name)
    }

    init(_ spec: CommandSpec) {
        (name, id) = (spec.name, spec.id)
        let tips = spec.tips.map { "\($0)" }
        isWrite = spec.flags.contains(.write) || spec.id == .script && spec.subcommand != .scriptExists
        isForAllShards = tips.contains { $0.hasPrefix("request_policy:all_") }
        subscribes = spec.name.hasSuffix("subscribe")
        // A subcommand that the table lacks may administer another server.
        let mayAdminister =
            spec.subcommands.contains { $0.flags.contains(.admin) }
            || spec.id == .script && spec.subcommand == nil
        isLeftOut =
            spec.flags.contains(.admin) || mayAdminister || spec.name.hasSuffix("|kill")
            || Self.leftOut.contains(String(spec.name.prefix { $0 != "|" }))
        if tips.contains("nondeterministic_output") || Self.varying.contains(where: name.hasPrefix)
            || name.hasSuffix("|help")
        {
            rule = .kind
        } else if tips.contains("nondeterministic_output_order")
            || spec.id == .pubsub && name.hasSuffix("channels")
        {
            rule = .unordered(width: spec.id == .hgetall ? 2 : 1)
        }
    }

    /// Redis gives these no tip, but they show a deadline that a clock has set, or describe the server.
    private static let varying = [
        "command", "expiretime", "function|dump", "hexpiretime", "hpexpiretime", "lolwut", "memory",
        "pexpiretime", "xinfo|stream",
    ]

    var callsByName: Bool { id == .evalsha || id == .evalshaRO || id == .fcall || id == .fcallRO }

    fileprivate static let leftOut: Set<String> = [
        "acl", "asking", "auth", "client", "cluster", "config", "hello", "migrate", "module", "pfdebug",
        "pfselftest", "quit",
        "readonly",
        "readwrite", "region", "reset", "role", "sentinel", "trimslots",
    ]

    func blocks(_ arguments: borrowing Arguments) -> Bool {
        guard let id else { return false }
        if id == .wait || id == .waitaof { return true }
        let profile = CommandTable.profile(of: id)
        guard profile.flags.contains(.blocking), profile.accepts(argumentCount: arguments.count) else {
            return false
        }
        return id.blocks(arguments)
    }

    func keyIndices(in arguments: borrowing Arguments) -> KeyIndices? {
        guard let id, CommandTable.profile(of: id).accepts(argumentCount: arguments.count) else { return nil }
        return id.slotKeyIndices(in: arguments)
    }
}

/// The commands that a replay has met.
struct ReplayedCommands {
    /// Further names that the table lacks share one row.
    private static var unknownMax: Int { 64 }

    private var commands = [ReplayedCommand?](repeating: nil, count: CommandTable.specs.count)
    private var subcommands = [ReplayedCommand?](repeating: nil, count: CommandTable.subcommandSpecs.count)
    private var unknown: [String: ReplayedCommand] = [:]

    mutating func find(_ arguments: borrowing Arguments) -> ReplayedCommand {
        guard let id = CommandTable.find(arguments[0]) else {
            var name = arguments[0].extracting(first: 32).text.lowercased()
            let hasRoom =
                unknown[name] != nil || unknown.count < Self.unknownMax
                || ReplayedCommand.leftOut.contains(name)
            if !hasRoom || !name.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) { name = "(other)" }
            let command = unknown[name] ?? ReplayedCommand(unknown: name)
            unknown[name] = command
            return command
        }
        if id.isContainer, arguments.count > 1,
            let subcommand = CommandTable.findSubcommand(of: id, arguments[1])
        {
            let command =
                subcommands[Int(subcommand.rawValue)] ?? ReplayedCommand(CommandTable.spec(of: subcommand))
            subcommands[Int(subcommand.rawValue)] = command
            return command
        }
        if let command = commands[Int(id.rawValue)] { return command }
        let command = ReplayedCommand(CommandTable.spec(of: id))
        commands[Int(id.rawValue)] = command
        return command
    }
}
