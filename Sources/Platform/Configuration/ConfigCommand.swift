import Access
import CommandSpecs
import Wire

/// CONFIG GET, SET and REWRITE as functions over values. Node finds out who asks and writes the reply.
package enum ConfigCommand {
    /// The reply to what cannot be done while data is being loaded.
    /// Names and values for the patterns given, each name once.
    ///
    /// A pattern without `* ? [` is a name, shown as the client wrote it. Redis answers in the order of its hash
    /// table, which differs from start to start; here names asked for by name come first, then the list's order.
    package static func get(_ patterns: [String], from store: SettingsStore) -> [(
        name: String, value: String
    )] {
        var found: [(name: String, value: String)] = []
        var seen: Set<String> = []
        for pattern in patterns {
            if !pattern.utf8.contains(where: { "*?[".utf8.contains($0) }) {
                if let id = Directive.find(pattern), seen.insert(pattern.lowercased()).inserted {
                    found.append((pattern, store[id]))
                }
                continue
            }
            let glob = Glob(pattern.utf8.span.raw, ignoringCase: true)
            for (name, id) in Directive.names
            where glob.matches(name.utf8.span.raw) && seen.insert(name).inserted {
                found.append((name, store[id]))
            }
        }
        return found
    }

    /// Why CONFIG SET changed nothing: the error reply's text, its code included.
    package struct SetError: Error, Equatable, Sendable {
        /// `ERR CONFIG SET failed (possibly related to argument 'hz') - ...`.
        package let text: String

        package init(text: String) { self.text = text }

        package init(_ argument: String, _ reason: String) {
            text = "ERR CONFIG SET failed (possibly related to argument '\(argument)') - \(reason)"
        }
    }

    /// Sets several directives at once: the new store, or an error and nothing changed.
    ///
    /// - Parameters:
    ///   - arguments: What stands after `CONFIG SET`; the caller has checked that there are at least two.
    ///   - mayChangeGuarded: Whether `enable-protected-configs` admits this client.
    ///   - isLoading: Whether the node is loading its data.
    package static func set(
        _ arguments: [String], in store: SettingsStore, mayChangeGuarded: Bool, isLoading: Bool = false,
        files: ConfigFiles = .system
    ) throws(SetError) -> SettingsStore {
        guard arguments.count % 2 == 0 else { throw SetError(text: "ERR syntax error") }
        // Redis looks at all names first, then at all values, then acts. Of several mistakes the first one counts.
        var changes: [(argument: String, id: DirectiveID, value: String)] = []
        for index in stride(from: 0, to: arguments.count, by: 2) {
            let argument = arguments[index]
            guard let id = Directive.find(argument) else {
                throw SetError(
                    text: "ERR Unknown option or number of arguments for CONFIG SET - '\(argument)'")
            }
            try check(argument, id, mayChangeGuarded: mayChangeGuarded, after: changes.map(\.argument))
            if isLoading, Directive[id].staysWhileLoading { throw SetError(text: "\(Refusal.loading)") }
            changes.append((argument, id, arguments[index + 1]))
        }
        var changed = store
        for (argument, id, value) in changes {
            do throws(Complaint) {
                let text = try Directive[id].read([value], current: changed[id])
                try Directive[id].check(text, files: files)
                guard Directive[id].change != .afterRestart || text == changed[id] else {
                    throw Complaint("can't be changed while the node runs")
                }
                let isNew = text != changed[id]
                changed.take(id, text, from: SettingsStore.runTimePlace)
                if Directive[id].name == "requirepass", isNew || changed.hasStaleRequirepass {
                    changed.users.setDefaultPassword(text)
                }
            } catch {
                throw SetError(argument, error.text)
            }
        }
        if let change = changes.last(where: { ["key-group", "maxmemory"].contains(Directive[$0.id].name) }),
            let problem = changed.reserveProblem
        {
            throw SetError(change.argument, problem)
        }
        return changed
    }

    /// Whether the directive may be set now, and has not been before in this command.
    private static func check(
        _ argument: String, _ id: DirectiveID, mayChangeGuarded: Bool, after earlier: [String]
    ) throws(SetError) {
        switch Directive[id].change {
        case .atStart: throw SetError(argument, "can't set immutable config")
        case .guarded where !mayChangeGuarded: throw SetError(argument, "can't set protected config")
        case .guarded, .live, .afterRestart:
            // Compared as written names: an alias beside its name is no duplicate to Redis either.
            if earlier.contains(where: { $0.lowercased() == argument.lowercased() }) {
                throw SetError(argument, "duplicate parameter")
            }
        }
    }

    /// Writes the store into its file. The error reply's text on failure.
    package static func rewrite(
        _ store: SettingsStore, files: ConfigFiles = .system
    ) throws(SetError) {
        guard let file = store.file else {
            throw SetError(text: "ERR The server is running without a config file")
        }
        let old: [UInt8]
        switch files.read(file) {
        case .success(let bytes): old = bytes
        // A file that has gone is written anew, as Redis does.
        case .failure: old = []
        }
        let includes: ConfigRewrite.Includes
        do {
            includes = try ConfigLoad.includes(of: old, for: store, files: files)
        } catch {
            throw SetError(
                text: "ERR Rewriting config file: cannot read what it includes; see \(error.place)")
        }
        if case .failure(let refusal) = files.replace(
            file, ConfigRewrite.rewritten(old, to: store, includes: includes))
        {
            throw SetError(text: "ERR Rewriting config file: \(refusal.text)")
        }
        if includes.hasChangedUser(in: store) {
            throw SetError(
                text:
                    "ERR Rewriting config file: a user of an included file has changed; edit that file. All else was saved."
            )
        }
    }
}
