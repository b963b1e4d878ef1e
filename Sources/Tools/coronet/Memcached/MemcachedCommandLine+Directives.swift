import Configuration
import Glibc
import NodeProgram
import Service

// The directives that memcached's defaults and flags stand for.
extension MemcachedCommandLine {
    mutating func translate() throws(ConfigError) {
        guard ServiceManager.environment("MEMCACHED_PORT_FILENAME") == nil else {
            throw Self.failure("MEMCACHED_PORT_FILENAME is not supported: give a port with -p")
        }
        try addListeners()
        try addLimits()
        try addTLS()
        let saslFile = values["S"] == nil ? nil : ServiceManager.environment("MEMCACHED_SASL_PWDB")
        do { try addUsers(from: [values["Y"], saslFile].compactMap { $0 }) } catch {
            throw failure(values["Y"] == nil ? "S" : "Y", error.description)
        }
        if let user, getuid() == 0, unsafe getpwnam(user) == nil {
            throw failure("u", "there is no user \(user)")
        }
        // Charts pass -v, and `verbose` logs every connection.
        if verbosity > 1 { add("loglevel", verbosity == 2 ? "verbose" : "debug") }
        if values["F"] != nil { add("rename-command", "flushdb", "") }
        // Without a name, no snapshot that lies in the folder is loaded either.
        if !overrides("save") {
            add("save", "")
            add("dbfilename", "")
        }
        // Unsafe: the call only reads the path.
        if unsafe access(".", X_OK) != 0 { add("dir", "/") }
    }

    private mutating func add(_ name: String, _ words: String...) {
        directives.append(CommandLineOptions.Option(name: name, values: words))
    }

    private func overrides(_ name: String) -> Bool { node.options.contains { $0.name.lowercased() == name } }

    private func failure(_ letter: Character, _ text: String) -> ConfigError {
        Self.failure("\(MemcachedFlag.all.first { $0.letter == letter }?.title ?? ""): \(text)")
    }

    private func number(_ letter: Character, or usual: Int, in range: ClosedRange<Int>) throws(ConfigError)
        -> Int
    {
        guard let text = values[letter] else { return usual }
        guard let number = Int(text), range.contains(number) else {
            throw failure(letter, "give a number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    private mutating func addListeners() throws(ConfigError) {
        guard values["U"] ?? "0" == "0" else { throw failure("U", "UDP is not supported; give 0") }
        let usualPort = try number("p", or: 11211, in: 0...65535)
        var (hosts, ports): ([String], Set<Int>) = ([], [])
        for entry in addresses {
            guard let (host, port) = Self.address(entry) else {
                throw failure("l", "'\(entry)' is not supported: give host, host:port or [IPv6]:port")
            }
            hosts += (host == "*" ? ["*", "-::*"] : [host]).filter { !hosts.contains($0) }
            ports.insert(port ?? usualPort)
        }
        guard ports.count <= 1 else { throw failure("l", "all addresses must have the same port") }
        if !hosts.isEmpty { directives.append(CommandLineOptions.Option(name: "bind", values: hosts)) }
        add("port", "0")
        // As memcached does, it serves whoever can reach it. A port for Redis clients stays protected.
        add("memcached-protected-mode", "no")
        add("tcp-backlog", "\(try number("b", or: 1024, in: 0...Int(Int32.max)))")
        guard let path = values["s"] else { return add("memcached-port", "\(ports.first ?? usualPort)") }
        guard let mode = UInt16(values["a"] ?? "700", radix: 8), (1...0o777).contains(mode) else {
            throw failure("a", "give an octal file mode from 1 to 777")
        }
        add("memcached-unixsocket", path)
        add("memcached-unixsocketperm", String(mode, radix: 8))
    }

    /// Nil for a malformed entry of `-l`, and for one with a prefix such as `notls:`.
    private static func address(_ entry: String) -> (host: String, port: Int?)? {
        if entry.count(where: { $0 == ":" }) > 1, !entry.hasPrefix("[") {
            return entry.prefix { $0 != "%" }.allSatisfy { $0.isHexDigit || ":.".contains($0) }
                ? (entry, nil) : nil
        }
        let host = entry.hasPrefix("[") ? entry.dropFirst().prefix { $0 != "]" } : entry.prefix { $0 != ":" }
        let rest = entry.dropFirst(host.count + (entry.hasPrefix("[") ? 2 : 0))
        guard !host.isEmpty else { return nil }
        if rest.isEmpty { return (String(host), nil) }
        return rest.hasPrefix(":") ? UInt16(rest.dropFirst()).map { (String(host), Int($0)) } : nil
    }

    private mutating func addLimits() throws(ConfigError) {
        let memoryText = (values["m"] ?? "64").lowercased()
        let digits = memoryText.prefix(while: \.isNumber)
        guard let megabytes = Int(digits), (1...1 << 30).contains(megabytes),
            ["", "m", "mb"].contains(memoryText.dropFirst(digits.count))
        else { throw failure("m", "give a number of megabytes") }
        let itemText = (values["I"] ?? "1m").lowercased()
        let unit = itemText.hasSuffix("k") ? 1 << 10 : itemText.hasSuffix("m") ? 1 << 20 : 1
        let itemBytes = Int(Int32(itemText.dropLast(unit == 1 ? 0 : 1)) ?? 0) * unit
        guard (1 << 20...512 << 20).contains(itemBytes) else {
            throw failure("I", "give a size from 1m to 512m")
        }
        guard itemBytes <= megabytes << 19 || overrides("maxmemory") else {
            throw failure("I", "an item may take half of -m at most")
        }
        add("maxmemory", "\(megabytes)mb")
        add("maxmemory-policy", values["M"] == nil ? "allkeys-s3fifo" : "noeviction")
        add("proto-max-bulk-len", "\(itemBytes)")
        add("maxclients", "\(try number("c", or: 1024, in: 1...Int(Int32.max)))")
        if let seconds = options["idle_timeout"] {
            guard UInt32(seconds) != nil else {
                throw Self.failure("-o idle_timeout: give a number of seconds")
            }
            add("timeout", seconds)
        }
        let threads = try number("t", or: 4, in: 1...Int(Int32.max))
        guard !overrides("cpus") else { return }
        add("cpus", CPUList.text(Array(NodeProgram.defaultCPUs.prefix(threads))))
        add("cpu-pinning", "no")
    }

    private static let tlsTexts = [
        "ssl_chain_cert": "tls-cert-file", "ssl_key": "tls-key-file", "ssl_ca_cert": "tls-ca-cert-file",
        "ssl_ciphers": "tls-ciphers",
    ]
    static let tlsOptions = tlsTexts.keys.sorted() + ["ssl_verify_mode", "ssl_min_version", "ssl_keyformat"]

    private func level(_ name: String, or usual: Int) throws(ConfigError) -> Int {
        guard let level = Int(options[name] ?? "\(usual)"), (0...3).contains(level) else {
            throw Self.failure("-o \(name): give a number from 0 to 3")
        }
        return level
    }

    private mutating func addTLS() throws(ConfigError) {
        guard options["ssl_keyformat"] ?? "1" == "1" else {
            throw Self.failure("-o ssl_keyformat: only PEM is supported; give 1")
        }
        let (verifying, version) = (try level("ssl_verify_mode", or: 0), try level("ssl_min_version", or: 2))
        guard values["Z"] != nil else {
            for name in Self.tlsOptions where options[name] != nil { ignore(name) }
            return
        }
        guard options["ssl_chain_cert"] != nil || overrides("tls-cert-file"),
            options["ssl_key"] != nil || overrides("tls-key-file")
        else { throw failure("Z", "give -o ssl_chain_cert=FILE,ssl_key=FILE too") }
        add("tls-memcached", "yes")
        add("tls-auth-clients", ["no", "optional", "yes", "yes"][verifying])
        add("tls-protocols", ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"][version...].joined(separator: " "))
        for (name, directive) in Self.tlsTexts.sorted(by: <) {
            if let text = options[name] { add(directive, text) }
        }
    }

    /// They get the rights of Memcached's commands alone, so a port for Redis clients does not make them administrators.
    private mutating func addUsers(from paths: [String]) throws(ConfigError) {
        var passwords: [String: [String]] = [:]
        for path in paths {
            let lines = try Self.lines(of: path)
            guard lines.contains(where: { !$0.isEmpty }) else {
                throw ConfigError(place: path, text: "it names no user")
            }
            for (number, line) in zip(1..., lines) where !line.isEmpty {
                let parts = line.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
                guard parts.count == 2, !parts.contains(""), !parts[0].contains(where: \.isWhitespace) else {
                    throw ConfigError(
                        place: "\(path):\(number)", text: "give user:password, without spaces in the name")
                }
                passwords[String(parts[0]), default: []].append(">" + parts[1])
            }
        }
        let commands = [
            "mcread", "mcalter", "mcstore", "mcflush", "mcstats", "flushdb", "config|resetstat", "ping",
        ]
        for (name, rules) in passwords.sorted(by: { $0.key < $1.key }) {
            directives.append(
                CommandLineOptions.Option(
                    name: "user", values: [name, "on", "~*"] + rules + commands.map { "+" + $0 }))
        }
        let namesDefault = node.options.contains {
            $0.name.lowercased() == "user" && $0.values.first == "default"
        }
        if !passwords.isEmpty, passwords["default"] == nil, !namesDefault, !overrides("requirepass") {
            add("user", "default", "off")
        }
    }
}
