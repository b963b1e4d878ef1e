import Configuration

/// The command line of `coronet memcached`, as that of a node: `[file] [flags] [-- directives]`.
struct MemcachedCommandLine {
    /// memcached's defaults, then its flags, then the directives that were given, which so override them.
    private(set) var node: CommandLineOptions
    /// By letter: the last value of each mapped flag.
    private(set) var values: [Character: String] = [:]
    /// The entries of every `-l`, and the options of every `-o`.
    private(set) var addresses: [String] = []
    private(set) var options: [String: String] = [:]
    private(set) var verbosity = 0
    private var withoutEffect: [String] = []
    var directives: [CommandLineOptions.Option] = []

    var user: String? { values["u"] }
    var pidFile: String? { values["P"] }

    /// For the log.
    var notes: [String] {
        withoutEffect.isEmpty
            ? []
            : [
                "accepted without effect (they tune memcached's internals): \(withoutEffect.joined(separator: ", "))"
            ]
    }

    init(_ arguments: [String]) throws(ConfigError) {
        let end = arguments.firstIndex(of: "--") ?? arguments.count
        node = try CommandLineOptions(Array(arguments[end...].dropFirst()))
        let given = try MemcachedFlag.parse(Array(arguments[..<end]), place: Self.place)
        if let word = node.file ?? given.others.dropFirst().first {
            throw Self.failure(
                "'\(word)' is unexpected: give one file, memcached's flags, then -- and directives")
        }
        for path in given.others { try read(path) }
        for (flag, value) in given.flags { try take(flag, value, place: Self.place) }
        if values["h"] != nil { node.switches.insert(.help) }
        if values["V"] != nil { node.switches.insert(.version) }
        guard node.switches.isDisjoint(with: [.help, .version]) else { return }
        try translate()
        node.options = directives + node.options
    }

    /// Why the node that these arguments have made must not start: it would serve clients that have not logged in.
    func problem(with store: SettingsStore) -> String? {
        guard store.needsNoLogin else { return nil }
        if values["Y"] != nil { return "-Y/--auth-file: the user default still needs no password" }
        guard values["S"] != nil else { return nil }
        return
            "-S/--enable-sasl: a sasldb cannot be read; name the users with -Y or MEMCACHED_SASL_PWDB, or add -- --requirepass"
    }

    private static let place = "command line"

    static func failure(_ text: String) -> ConfigError { ConfigError(place: place, text: text) }

    static func lines(of path: String) throws(ConfigError) -> [Substring] {
        switch ConfigFiles.system.read(path) {
        case .success(let bytes):
            String(decoding: bytes, as: UTF8.self).trimmingPrefix("\u{FEFF}")
                .split(omittingEmptySubsequences: false, whereSeparator: { $0 == "\n" || $0 == "\r\n" })
        case .failure(let refusal): throw ConfigError(place: path, text: refusal.text)
        }
    }

    /// Debian's /etc/memcached.conf has a flag on each line. Its `-d` and `logfile` are for init scripts.
    private mutating func read(_ path: String) throws(ConfigError) {
        for (number, line) in zip(1..., try Self.lines(of: path)) {
            let words = line.prefix { $0 != "#" }.split(whereSeparator: \.isWhitespace).map(String.init)
            if words == ["-d"] || words.first == "logfile" {
                ignore(words[0])
                continue
            }
            let place = "\(path):\(number)"
            let found = try MemcachedFlag.parse(words, place: place)
            guard found.others.isEmpty else {
                throw ConfigError(place: place, text: "'\(found.others[0])' is not one of memcached's flags")
            }
            for (flag, value) in found.flags { try take(flag, value, place: place) }
        }
    }

    mutating func ignore(_ name: String) { if !withoutEffect.contains(name) { withoutEffect.append(name) } }

    private mutating func take(_ flag: MemcachedFlag, _ value: String, place: String) throws(ConfigError) {
        func refusal(_ text: String) -> ConfigError { ConfigError(place: place, text: text) }
        switch (flag.letter, flag.standing) {
        case (_, .refused(let remedy)): throw refusal("\(flag.title) is not supported: \(remedy)")
        case ("B", _) where !["auto", "ascii", "binary"].contains(value):
            throw refusal("\(flag.title): give auto, ascii or binary")
        case (_, .withoutEffect): ignore("-\(flag.letter)")
        case ("v", _): verbosity += 1
        case ("l", _):
            // Without an entry it would listen on all addresses.
            let entries = value.filter { !$0.isWhitespace }.split { ",;".contains($0) }
            guard !entries.isEmpty else { throw refusal("\(flag.title) needs an address") }
            addresses += entries.map(String.init)
        case ("o", _):
            for option in value.split(separator: ",") {
                let name = String(option.prefix { $0 != "=" })
                if MemcachedFlag.optionsWithoutEffect.contains(name) {
                    ignore(name)
                } else if name == "idle_timeout" || Self.tlsOptions.contains(name) {
                    options[name] = String(option.dropFirst(name.count + 1))
                } else {
                    throw refusal("-o \(name) is not supported: \(MemcachedFlag.refusal(ofOption: name))")
                }
            }
        default: values[flag.letter] = value
        }
    }
}
