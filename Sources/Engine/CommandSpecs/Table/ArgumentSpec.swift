/// One argument in a command's documentation: what COMMAND DOCS tells about it.
package struct ArgumentSpec: Hashable, Sendable {
    /// What a client should send.
    package enum Kind: String, Sendable {
        case string, integer, double, key, pattern, block
        case unixTime = "unix-time"
        case pureToken = "pure-token"
        case oneOf = "oneof"
    }

    /// How often it may appear.
    package struct Occurrence: OptionSet, Hashable, Sendable {
        /// One bit a property, in print order.
        package let rawValue: UInt8
        /// The set with exactly these bits.
        package init(rawValue: UInt8) { self.rawValue = rawValue }
        /// May be left out.
        package static let optional = Occurrence(rawValue: 1 << 0)
        /// May be repeated.
        package static let multiple = Occurrence(rawValue: 1 << 1)

        /// Each repetition carries the token again.
        package static let eachWithToken = Occurrence(rawValue: 1 << 2)

        static let names: [(Occurrence, StaticString)] = [
            (.optional, "optional"), (.multiple, "multiple"), (.eachWithToken, "multiple_token"),
        ]
    }

    /// Its name in the documentation.
    package var name: String
    /// What a client should send.
    package var kind: Kind
    /// The word that announces it: `EX` before a number of seconds.
    package var token: String?
    /// Which key spec a key belongs to.
    package var keySpecIndex: Int?
    /// The version that brought it, where that is later than the command.
    package var since: String?
    /// The version that advised against it.
    package var deprecatedSince: String?
    /// How often it may appear.
    package var occurrence: Occurrence = []
    /// The parts of a block, the choices of a one-of.
    package var parts: [ArgumentSpec] = []

    @inline(never)
    init(_ name: String, _ kind: Kind) {
        self.name = name
        self.kind = kind
    }

    // MARK: Words for the declarations in Families/

    @inline(never)
    static func key(_ name: String = "key", spec: Int = 0) -> ArgumentSpec {
        var argument = ArgumentSpec(name, .key)
        argument.keySpecIndex = spec
        return argument
    }

    static func string(_ name: String) -> ArgumentSpec { ArgumentSpec(name, .string) }
    static func integer(_ name: String) -> ArgumentSpec { ArgumentSpec(name, .integer) }
    static func double(_ name: String) -> ArgumentSpec { ArgumentSpec(name, .double) }
    static func pattern(_ name: String) -> ArgumentSpec { ArgumentSpec(name, .pattern) }
    static func unixTime(_ name: String) -> ArgumentSpec { ArgumentSpec(name, .unixTime) }

    /// A bare word, named after itself in lower case.
    @inline(never)
    static func word(_ token: String, named name: String? = nil) -> ArgumentSpec {
        ArgumentSpec(name ?? token.lowercased(), .pureToken).after(token)
    }

    @inline(never)
    static func oneOf(_ name: String, _ choices: ArgumentSpec...) -> ArgumentSpec {
        var argument = ArgumentSpec(name, .oneOf)
        argument.parts = choices
        return argument
    }

    @inline(never)
    static func block(_ name: String, _ parts: ArgumentSpec...) -> ArgumentSpec {
        var argument = ArgumentSpec(name, .block)
        argument.parts = parts
        return argument
    }

    var optional: ArgumentSpec { with { $0.occurrence.insert(.optional) } }
    var multiple: ArgumentSpec { with { $0.occurrence.insert(.multiple) } }
    var eachWithToken: ArgumentSpec { with { $0.occurrence.insert(.eachWithToken) } }
    func naming(spec: Int) -> ArgumentSpec { with { $0.keySpecIndex = spec } }
    func after(_ token: String) -> ArgumentSpec { with { $0.token = token } }
    func since(_ version: String) -> ArgumentSpec { with { $0.since = version } }
    func deprecated(since version: String) -> ArgumentSpec { with { $0.deprecatedSince = version } }

    @inline(never)
    private func with(_ change: (inout ArgumentSpec) -> Void) -> ArgumentSpec {
        var copy = self
        change(&copy)
        return copy
    }
}
