import Wire

/// Everything there is to say about one command or subcommand, declared once in `Families/`.
/// COMMAND, dispatch, key extraction, access control, metrics and tests all read it.
package struct CommandSpec: Sendable {
    /// The family a command belongs to in documentation.
    package enum Group: String, Sendable {
        case string, bitmap, generic, connection, server, cluster, scripting, transactions, pubsub
        case hash, list, set, stream, hyperloglog, geo
        case sortedSet = "sorted-set"
    }

    /// Which command this is; a subcommand has its container's id here.
    package let id: CommandID
    /// Which subcommand this is; nil for a command.
    package let subcommand: SubcommandID?
    /// `get`, or `config|get` for a subcommand.
    package let name: String
    /// Number of arguments, the name included; negative where that is the least number.
    package let arity: Int
    /// What it may do and when it may run.
    package let flags: CommandFlags
    /// The family.
    package let group: Group
    /// The first version that had it. Our own commands carry the version of the protocol they extend.
    package let since: String

    /// One sentence.
    package private(set) var summary = ""
    /// Its cost; empty where nothing useful can be said.
    package private(set) var complexity = ""
    /// Where it runs.
    package private(set) var route: Route = .connection
    /// Its access-control categories, those that follow from the flags included.
    package private(set) var categories: CommandCategories
    /// Where its keys are.
    package private(set) var keySpecs: [KeySpec] = []
    /// The three numbers that cover the key specs.
    package private(set) var keyRange = KeyRange.none
    /// Hints for clients that talk to many nodes.
    package private(set) var tips: [StaticString] = []
    /// Its arguments, for COMMAND DOCS.
    package private(set) var arguments: [ArgumentSpec] = []
    /// What changed when: (version, sentence).
    package private(set) var history: [(version: String, change: String)] = []
    /// The version that advised against it, and what to use.
    package private(set) var deprecation: (since: String, replacement: String)?
    /// True for a command that only the server's own tooling should send.
    package private(set) var isForSystem = false
    /// What a container contains.
    package private(set) var subcommands: [CommandSpec] = []
    /// How it appears in the journal.
    let propagation: Propagation

    /// A command that does not write.
    @inline(never)
    init(_ id: CommandID, _ name: String, _ arity: Int, _ flags: CommandFlags, _ group: Group, since: String)
    {
        precondition(!flags.contains(.write), "\(name) writes: its spec needs `propagates:`")
        self.init(id, name, arity, flags, group, since: since, propagates: .never)
    }

    @inline(never)
    init(
        _ id: CommandID, _ name: String, _ arity: Int, _ flags: CommandFlags, _ group: Group, since: String,
        propagates propagation: Propagation, subcommand: SubcommandID? = nil
    ) {
        self.propagation = propagation
        self.id = id
        self.subcommand = subcommand
        self.name = name
        self.arity = arity
        self.flags = flags
        self.group = group
        self.since = since
        categories = CommandCategories.implied(by: flags)
        switch group {
        case .string: categories.insert(.string)
        case .bitmap: categories.insert(.bitmap)
        case .connection: categories.insert(.connection)
        case .scripting: categories.insert(.scripting)
        case .transactions: categories.insert(.transaction)
        case .generic: categories.insert(.keyspace)
        case .hash: categories.insert(.hash)
        case .list: categories.insert(.list)
        case .set: categories.insert(.set)
        case .sortedSet: categories.insert(.sortedSet)
        case .stream: categories.insert(.stream)
        case .hyperloglog: categories.insert(.hyperloglog)
        case .geo: categories.insert(.geo)
        case .server, .cluster, .pubsub: break
        }
    }

    /// Says whether a call with this many arguments is acceptable.
    package func accepts(argumentCount: Int) -> Bool {
        arity >= 0 ? argumentCount == arity : argumentCount >= -arity
    }
}

// The words of the declarations in Families/.
extension CommandSpec {
    func summary(_ sentence: String, _ complexity: String = "") -> CommandSpec {
        with {
            $0.summary = sentence
            $0.complexity = complexity
        }
    }

    /// A command with keys runs where its first key lives unless they are movable, it blocks, or `route` says otherwise.
    func keys(_ specs: KeySpec...) -> CommandSpec {
        with {
            $0.keySpecs = specs
            $0.keyRange = KeyRange(covering: specs)
            $0.route = $0.flags.isDisjoint(with: [.movableKeys, .blocking]) ? .firstKey : .multiKey
        }
    }

    func route(_ route: Route) -> CommandSpec { with { $0.route = route } }
    func arguments(_ list: ArgumentSpec...) -> CommandSpec { with { $0.arguments = list } }
    func tips(_ list: StaticString...) -> CommandSpec { with { $0.tips = list } }
    func history(_ list: (String, String)...) -> CommandSpec { with { $0.history = list } }

    /// Categories beside those of the group and the flags.
    func also(_ categories: CommandCategories) -> CommandSpec { with { $0.categories.formUnion(categories) } }

    /// Instead of the group's category.
    func categories(_ categories: CommandCategories) -> CommandSpec {
        with {
            $0.categories = CommandCategories.implied(by: $0.flags).union(categories)
            // `+@read` must not grant EVAL_RO.
            if categories.contains(.scripting) { $0.categories.remove(.read) }
        }
    }

    /// Without categories that follow from its flags.
    func except(_ categories: CommandCategories) -> CommandSpec {
        with { $0.categories.subtract(categories) }
    }

    func deprecated(since version: String, use replacement: String) -> CommandSpec {
        with { $0.deprecation = (version, replacement) }
    }

    var forSystem: CommandSpec { with { $0.isForSystem = true } }

    func subcommands(@CommandFamily _ list: () -> [CommandSpec]) -> CommandSpec { subcommands(list()) }

    /// For a long list in a property of its own: a closure would be optimised.
    func subcommands(_ list: [CommandSpec]) -> CommandSpec { with { $0.subcommands = list } }

    @inline(never)
    private func with(_ change: (inout CommandSpec) -> Void) -> CommandSpec {
        var copy = self
        change(&copy)
        return copy
    }
}

/// A subcommand, under its full name `container|subcommand`.
@inline(never)
func subcommand(
    _ id: SubcommandID, _ name: String, _ arity: Int, _ flags: CommandFlags, _ group: CommandSpec.Group,
    since: String
) -> CommandSpec {
    precondition(!flags.contains(.write), "\(name) writes: its spec needs `propagates:`")
    return subcommand(id, name, arity, flags, group, since: since, propagates: .never)
}

/// A subcommand that writes.
@inline(never)
func subcommand(
    _ id: SubcommandID, _ name: String, _ arity: Int, _ flags: CommandFlags, _ group: CommandSpec.Group,
    since: String, propagates: Propagation
) -> CommandSpec {
    CommandSpec(id.container, name, arity, flags, group, since: since, propagates: propagates, subcommand: id)
}

/// Lets a family be written as a plain sequence of declarations.
///
/// Mark a family `@_optimize(none)`. It runs once, and optimising the families doubles the module's compile time. For the
/// same reason, the functions that build or copy a whole spec are `@inline(never)`.
@resultBuilder
enum CommandFamily {
    static func buildExpression(_ spec: CommandSpec) -> CommandSpec { spec }
    static func buildBlock(_ specs: CommandSpec...) -> [CommandSpec] { specs }
}
