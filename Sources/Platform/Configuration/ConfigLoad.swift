import CommandSpecs

/// From a file and a command line to a store, as Redis reads them: line by line, the later line wins, the command
/// line comes last.

/// A configuration that cannot be used. One line says where and why.
package struct ConfigError: Error, Equatable, Sendable, CustomStringConvertible {
    /// `redis.conf:12`, or `command line`.
    package let place: String
    /// What is wrong there.
    package let text: String
    /// The file may be fine, but it is a pipe that has been read before.
    var isAboutStream = false

    package init(place: String, text: String, isAboutStream: Bool = false) {
        (self.place, self.text, self.isAboutStream) = (place, text, isAboutStream)
    }

    /// `redis.conf:12: port: argument must be between 0 and 65535 inclusive`.
    package var description: String { "\(place): \(text)" }
}

/// Reads configuration into a store.
package struct ConfigLoad {
    /// `include` may nest this deep: a file that includes itself is found out here, and open files stay few.
    static let depthMax = 16

    private let files: ConfigFiles
    private var store: SettingsStore
    /// The first `save` line of a load replaces the default; later ones add to it.
    private var sawSave = false
    private var keyGroups = KeyGroupText.List()
    private var userLines = UserLines()
    /// What `dir` has said so far. As with Redis, relative paths behind it begin there.
    private var folder: String?
    /// Why the latest `dir` cannot be used. A later one may still replace it.
    private var folderError: ConfigError?
    /// The directives that an included file has set, and those of them that no later line has.
    private var everIncluded: Set<DirectiveID> = []
    private var lastIncluded: Set<DirectiveID> = []

    private init(files: ConfigFiles) {
        self.files = files
        store = SettingsStore()
        store.assume("dir", workingFolder())
    }

    /// The store that a command line asks for.
    package static func run(
        _ line: CommandLineOptions, files: ConfigFiles = .system
    ) throws(ConfigError) -> SettingsStore {
        var load = ConfigLoad(files: files)
        return try load.run(line)
    }

    /// What a node that was loaded as `running` would load now. Nil if that cannot be known.
    package static func runAgain(_ running: SettingsStore, files: ConfigFiles) throws(ConfigError)
        -> SettingsStore?
    {
        guard let origin = running.origin else { return nil }
        var load = ConfigLoad(files: files.withoutStreams)
        load.folder = origin.folder
        do {
            return try load.run(origin.line)
        } catch {
            if error.isAboutStream { return nil }
            throw error
        }
    }

    /// What the lines of a node's file say up to its last `include`, about the things that included files set.
    static func includes(of bytes: [UInt8], for running: SettingsStore, files: ConfigFiles)
        throws(ConfigError)
        -> ConfigRewrite.Includes
    {
        let lines = ConfigLine.lines(of: bytes).map(Array.init)
        guard
            let last = lines.lastIndex(where: { ConfigLine.words(of: $0)?.first?.lowercased() == "include" })
        else { return .init() }
        var load = ConfigLoad(files: files.withoutStreams)
        load.folder = running.origin?.folder
        try load.apply(lines[...last], of: running.file ?? "", depth: 0)
        var includes = ConfigRewrite.Includes(lineCount: last + 1)
        for id in load.everIncluded { includes.values[id] = load.store[id] }
        guard running.aclPath == nil, !load.userLines.includedNames.isEmpty else { return includes }
        var store = running
        if store.hasStaleRequirepass { store.assume("requirepass", "") }
        try load.userLines.apply(to: &store, files: files)
        for words in store.users.all.map(\.words) where load.userLines.includedNames.contains(words[1]) {
            includes.users[words[1]] = words
        }
        return includes
    }

    private mutating func run(_ line: CommandLineOptions) throws(ConfigError) -> SettingsStore {
        if let path = line.file {
            try read(path, place: nil, depth: 0)
            store.file = path == "-" ? nil : absolutePath(path)
        }
        for option in line.options {
            try apply(
                [option.name] + option.values, place: "command line", shown: "--" + option.name, depth: 0)
        }
        if let folderError { throw folderError }
        let aclFile = store["aclfile"]
        if !aclFile.isEmpty { store.aclPath = absolutePath(resolved(aclFile)) }
        try userLines.apply(to: &store, files: files)
        if let problem = store.problem { throw ConfigError(place: "configuration", text: problem) }
        var line = line
        line.file = store.file ?? line.file
        let texts = Directive.all.indices.map { store[DirectiveID(index: $0)] }
        store.origin = ConfigOrigin(line: line, folder: workingFolder(), texts: texts, included: lastIncluded)
        return store
    }

    private mutating func read(_ path: String, place: String?, depth: Int) throws(ConfigError) {
        guard depth < ConfigLoad.depthMax else {
            throw ConfigError(
                place: place ?? path, text: "include: nested more than \(ConfigLoad.depthMax) deep")
        }
        let bytes: [UInt8]
        switch files.read(path) {
        case .success(let read): bytes = read
        case .failure(let refusal):
            throw ConfigError(
                place: place ?? path, text: "can't open config file '\(path)': \(refusal.text)",
                isAboutStream: refusal == .stream)
        }
        let shownPath = path == "-" ? "standard input" : path
        if bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) {
            throw ConfigError(place: shownPath, text: "the file is UTF-16; save it as UTF-8")
        }
        try apply(ConfigLine.lines(of: bytes).map(Array.init)[...], of: shownPath, depth: depth)
    }

    private mutating func apply(_ lines: ArraySlice<[UInt8]>, of shownPath: String, depth: Int)
        throws(ConfigError)
    {
        var number = 0
        for line in lines {
            number += 1
            guard let first = line.first(where: { !ConfigLine.isSpace($0) }), first != UInt8(ascii: "#")
            else {
                continue
            }
            let place = "\(shownPath):\(number)"
            if let words = UserLines.words(of: Array(line)) {
                try userLines.add(words, place: place)
                if depth > 0 { userLines.includedNames.insert(words[0]) }
                continue
            }
            guard let words = ConfigLine.words(of: Array(line)) else {
                let name = line.drop(while: ConfigLine.isSpace).prefix { $0 > 32 && $0 != UInt8(ascii: "=") }
                    .filter { $0 > 32 && $0 < 127 }
                throw ConfigError(
                    place: place,
                    text: String(decoding: name, as: UTF8.self)
                        + ": Unbalanced quotes in configuration line, or not UTF-8")
            }
            if words.isEmpty || words[0].isEmpty { continue }
            try apply(words, place: place, shown: words[0], depth: depth)
        }
    }

    private mutating func apply(
        _ words: [String], place: String, shown: String, depth: Int
    ) throws(ConfigError) {
        let name = words[0].lowercased()
        let values = Array(words[1...])
        if name == "include" {
            guard values.count == 1 else { throw ConfigError(place: place, text: "\(shown): give one path") }
            if let folderError, values[0].first != "/" { throw folderError }
            return try include(resolved(values[0]), place: place, depth: depth)
        }
        if name == "user" {
            // On the command line, the rules may stand in one argument.
            let words = values.count == 1 ? values[0].split(separator: " ").map(String.init) : values
            return try userLines.add(words.map { Array($0.utf8) }, place: place)
        }
        if name == "rename-command" { return try rename(values, place: place, shown: shown) }
        if let standing = Directive.fileOnly[name] {
            guard case .refused(let reason) = standing else { return }
            throw ConfigError(place: place, text: "\(shown): not supported: \(reason)")
        }
        if name == "role" {
            throw ConfigError(place: place, text: "ACL roles are not supported; give each user its rules")
        }
        guard let id = Directive.find(name) else {
            throw ConfigError(
                place: place,
                text: "unknown directive '\(ConfigLine.withoutValue(shown))'" + ConfigLoad.hint(name))
        }
        let directive = Directive[id]
        do throws(Complaint) {
            if case .keyGroups = directive.kind, !values.isEmpty {
                try keyGroups.add(Self.unquoted(values, for: directive))
                store.take(id, keyGroups, from: place)
            } else {
                var text = try directive.read(
                    Self.unquoted(values, for: directive), current: store[id],
                    adding: sawSave || directive.accumulates)
                if case .folder = directive.kind { text = resolved(text) }
                try directive.check(text, files: files)
                if case .folder = directive.kind { (folder, folderError) = (text, nil) }
                if case .savePoints = directive.kind { sawSave = true }
                store.take(id, text, from: place)
            }
            if depth > 0 {
                everIncluded.insert(id)
                lastIncluded.insert(id)
            } else {
                lastIncluded.remove(id)
            }
        } catch {
            let given = Directive.secrets.contains(name) ? "" : ConfigLoad.given(values)
            let failure = ConfigError(
                place: place,
                text: "\(shown): \(error.text)" + given + ConfigLoad.units(for: error))
            guard case .folder = directive.kind, values.count == 1 else { throw failure }
            folderError = failure
        }
    }

    /// A list that is given as one argument has quotes of its own, as in Redis: no shell has removed those of `["--save", "''"]`.
    private static func unquoted(_ values: [String], for directive: Directive) -> [String] {
        guard directive.kind.takesSeveralWords, values.count == 1,
            let words = ConfigLine.words(of: Array(values[0].utf8)), !words.isEmpty
        else { return values }
        return words
    }

    private mutating func rename(_ values: [String], place: String, shown: String) throws(ConfigError) {
        guard values.count == 2 else {
            throw ConfigError(
                place: place, text: "\(shown): give a command and its new name, or \"\" to disable it")
        }
        do throws(CommandRenames.Failure) {
            try store.renames.rename(values[0], to: values[1])
        } catch {
            let reason = error == .unknownCommand ? "no such command" : "the new name is already a command"
            throw ConfigError(place: place, text: "\(shown) \(values[0]): \(reason)")
        }
    }

    private mutating func include(_ path: String, place: String, depth: Int) throws(ConfigError) {
        guard path.contains(where: { "*?[".contains($0) }) else {
            return try read(path, place: place, depth: depth + 1)
        }
        for match in files.match(path) { try read(match, place: place, depth: depth + 1) }
    }

    private func resolved(_ path: String) -> String {
        guard let folder, path.first != "/" else { return path }
        return folder + "/" + path
    }

    private static func given(_ values: [String]) -> String {
        values.isEmpty ? "" : " (given: \(values.map(ConfigLine.quoted).joined(separator: " ")))"
    }

    /// CONFIG SET answers in Redis's words alone, which name no unit.
    private static func units(for complaint: Complaint) -> String {
        complaint.text.hasPrefix("argument must be a memory")
            ? "; give a whole number of bytes, kb, mb or gb (powers of 1024), or k, m or g (powers of 1000)"
            : ""
    }

    /// The nearest name, when a slip of the finger explains the difference.
    private static func hint(_ name: String) -> String {
        let near = Directive.names.map { ($0.name, distance($0.name, name)) }.min { $0.1 < $1.1 }
        guard let near, near.1 <= 2 else { return "" }
        return "; did you mean '\(near.0)'?"
    }

    /// Letters to insert, drop or replace (Levenshtein's distance).
    private static func distance(_ left: String, _ right: String) -> Int {
        let right = Array(right.utf8.prefix(64))
        var row = Array(0...right.count)
        for (i, a) in left.utf8.enumerated() {
            var diagonal = row[0]
            row[0] = i + 1
            for (j, b) in right.enumerated() {
                let here = min(diagonal + (a == b ? 0 : 1), row[j] + 1, row[j + 1] + 1)
                diagonal = row[j + 1]
                row[j + 1] = here
            }
        }
        return row[right.count]
    }
}

extension Directive {
    /// What only the surroundings can tell about a value, and whether it may be relied on here.
    package func check(_ text: String, files: ConfigFiles) throws(Complaint) {
        if name == "tls-expected-peer-name", !text.isEmpty {
            let bytes = text.utf8.filter { $0 != UInt8(ascii: " ") }
            if bytes.isEmpty { throw Complaint("give at least one name, or an empty value to expect none") }
            if bytes.contains(where: { $0 < 32 }) {
                throw Complaint("separate names by spaces, and by no other whitespace")
            }
        }
        if name == "locale-collate", !["", "c", "posix", "c.utf-8", "c.utf8"].contains(text.lowercased()) {
            throw Complaint("only C is supported: strings are always compared by their bytes")
        }
        if case .refused(let reason) = standing, text != defaultText {
            throw Complaint("only the default (\(ConfigLine.quoted(defaultText))) is supported: \(reason)")
        }
        if case .folder = kind, let refusal = files.folderRefusal(text) { throw Complaint(refusal.text) }
    }
}
