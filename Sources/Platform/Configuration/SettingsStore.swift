import Access
import CommandSpecs
import Keyspace

/// Every directive's value, as text. A plain value: copy it, change the copy, throw it away if the change fails.
///
/// One copy lives with whoever answers `CONFIG`; the cores get the typed `Settings` made from it.
package struct SettingsStore: Sendable {
    /// By `DirectiveID`.
    private var texts: [String] {
        didSet {
            // A store holds only groups that were read once already.
            if self["key-group"] != keyGroups.text {
                keyGroups = (self["key-group"], (try? KeyGroupText.rules(of: self["key-group"])) ?? [])
            }
        }
    }
    /// `key-group`, read once: every core makes its own `Settings` after a change, and a thousand groups would hold it up.
    private(set) var keyGroups: (text: String, rules: [KeyGroupRule]) = ("", [])
    /// Where somebody set it, be it to the default: `redis.conf:12`, `command line`; nil if nobody did.
    private var places: [String?]
    /// The file that `CONFIG REWRITE` writes; nil when the node was started without one.
    package var file: String?
    /// The `rename-command` lines. CONFIG neither shows nor changes them.
    package var renames = CommandRenames()
    /// From `user` lines, the ACL file, `requirepass` and the ACL command.
    package var users = UserTable()
    /// The absolute path of `aclfile`, which a later `dir` does not change; nil without one.
    package var aclPath: String?

    /// Nil unless it was loaded from a command line.
    var origin: ConfigOrigin?

    /// Grows whenever a value changes.
    private(set) var revision: UInt64 = 0

    /// Every directive at its default.
    package init() {
        texts = Directive.all.map(\.defaultText)
        places = Directive.all.map { _ in nil }
    }

    /// A value, as `CONFIG GET` shows it.
    package subscript(_ id: DirectiveID) -> String { texts[id.index] }

    /// The value of a directive that exists.
    package subscript(_ name: String) -> String {
        guard let id = Directive.find(name) else { preconditionFailure("no directive is called \(name)") }
        return texts[id.index]
    }

    /// Takes a value that `Directive.read` made from what stands at `place`.
    package mutating func take(_ id: DirectiveID, _ text: String, from place: String) {
        texts[id.index] = text
        revision += 1
        places[id.index] = place
    }

    /// The same for `key-group`, without reading all groups again.
    mutating func take(_ id: DirectiveID, _ list: KeyGroupText.List, from place: String) {
        keyGroups = (list.text, list.rules)
        take(id, list.text, from: place)
    }

    /// Takes some directives back to what they were.
    package mutating func restore(_ names: [String], from before: SettingsStore) {
        if names.contains(where: { $0.lowercased() == "requirepass" }) {
            users.restoreDefaultPasswords(from: before.users)
        }
        for id in names.compactMap(Directive.find) {
            texts[id.index] = before.texts[id.index]
            places[id.index] = before.places[id.index]
            revision += 1
        }
    }

    /// What is wrong with a directive's value, behind the place where it was given.
    package func complaint(about name: String, _ text: String) -> String {
        let place = Directive.find(name).flatMap { places[$0.index] }
        return (place.map { $0 + ": " } ?? "") + "\(name): \(text)"
    }

    /// A value that follows from the surroundings, such as the working folder. Nobody gave it.
    package mutating func assume(_ name: String, _ text: String) {
        guard let id = Directive.find(name) else { preconditionFailure("no directive is called \(name)") }
        texts[id.index] = text
        revision += 1
    }

    /// Why no node can serve anybody with these values together; nil if one can.
    package var problem: String? {
        let settings = Settings(self)
        if let problem = clusterProblem(settings) { return problem }
        if let reserveProblem { return complaint(about: "key-group", reserveProblem) }
        if settings.corePorts, settings.port == 0, settings.tls.port == 0, integer("core-port-base") == 0 {
            return complaint(about: "core-ports", "set core-port-base, because port is 0")
        }
        if settings.corePorts, settings.port == .max, integer("core-port-base") == 0 {
            return complaint(
                about: "core-ports", "there is no port above \(settings.port): set core-port-base")
        }
        if !settings.unixSocket.isEmpty, settings.unixSocket == settings.memcachedSocket {
            return complaint(about: "memcached-unixsocket", "that path is also used by unixsocket")
        }
        let hasPort = settings.port != 0 || settings.tls.port != 0 || settings.memcachedPort != 0
        guard !hasPort || settings.bind.isEmpty, !settings.corePorts,
            settings.unixSocket.isEmpty, settings.memcachedSocket.isEmpty
        else { return nil }
        return complaint(
            about: settings.port == 0 && settings.tls.port == 0 ? "port" : "bind",
            "nothing to listen on: port is 0 or bind is empty, and there is no unixsocket")
    }

    /// Whether a client is served without a login.
    package var needsNoLogin: Bool { users.defaultUser.needsNoPassword && users.defaultUser.isEnabled }

    /// Whether the directive was set explicitly, even to its default.
    package func wasGiven(_ name: String) -> Bool { Directive.find(name).flatMap { places[$0.index] } != nil }

    static let runTimePlace = "CONFIG SET"

    func wasSetAtRunTime(_ id: DirectiveID) -> Bool { places[id.index] == Self.runTimePlace }

    package func flag(_ name: String) -> Bool { self[name] == "yes" }

    /// The lists check ranges, so what is kept parses; 0 is for a list and a reader that do not agree (tests look).
    package func integer<Number: FixedWidthInteger>(_ name: String) -> Number { Number(self[name]) ?? 0 }

    /// Sentences about directives that were given and have no effect: one a reason.
    package func notes() -> [String] {
        var names: [String: [String]] = [:]
        var reasons: [String] = []
        for (index, directive) in Directive.all.enumerated() where places[index] != nil {
            guard case .accepted(let reason) = directive.standing, texts[index] != directive.defaultText
            else {
                continue
            }
            if names[reason] == nil { reasons.append(reason) }
            names[reason, default: []].append(directive.name)
        }
        var notes = reasons.map {
            "accepted without effect (\($0)): " + (names[$0] ?? []).joined(separator: ", ")
        }
        if self["dbfilename"].isEmpty, !self["save"].isEmpty {
            notes.append("accepted without effect (dbfilename is empty): save")
        }
        if origin != nil, hasStaleRequirepass {
            notes.append("accepted without effect (the user default has its own line or rules): requirepass")
        }
        return notes
    }
}
