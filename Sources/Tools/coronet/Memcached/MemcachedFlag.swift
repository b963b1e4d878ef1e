import Configuration

/// One of memcached's flags, and what `coronet memcached` does with it.
struct MemcachedFlag {
    enum Standing {
        /// It becomes directives. The text is for `--help`.
        case mapped(String)
        /// It tunes what only memcached has.
        case withoutEffect
        /// Somebody would rely on it. The text says what to do instead.
        case refused(String)
    }

    let letter: Character
    let name: String?
    /// What its value is called in `--help`; nil if it takes none.
    let value: String?
    let standing: Standing

    private init(_ letter: Character, _ name: String?, _ value: String?, _ standing: Standing) {
        (self.letter, self.name, self.value, self.standing) = (letter, name, value, standing)
    }

    var title: String { "-\(letter)" + (name.map { "/--\($0)" } ?? "") }

    static let all: [MemcachedFlag] = [
        .init("p", "port", "PORT", .mapped("TCP port (default: 11211); 0: none")),
        .init("l", "listen", "ADDRESSES", .mapped("addresses to listen on (default: all)")),
        .init("s", "unix-socket", "FILE", .mapped("listen on this Unix socket instead of TCP")),
        .init("a", "unix-mask", "MODE", .mapped("its file mode, octal (default: 0700)")),
        .init("m", "memory-limit", "MB", .mapped("memory limit in MiB (default: 64)")),
        .init("M", "disable-evictions", nil, .mapped("refuse writes when full, instead of evicting")),
        .init("c", "conn-limit", "COUNT", .mapped("most connections (default: 1024)")),
        .init("t", "threads", "COUNT", .mapped("cores, at most one for each CPU (default: 4)")),
        .init("I", "max-item-size", "SIZE", .mapped("largest value, from 1m to 512m (default: 1m)")),
        .init("b", "listen-backlog", "COUNT", .mapped("connections that the kernel queues (default: 1024)")),
        .init("u", "user", "NAME", .mapped("when started as root, become this user")),
        .init("P", "pidfile", "FILE", .mapped("write the process ID to this file")),
        .init("v", "verbose", nil, .mapped("-vv logs connections too, and -vvv everything")),
        .init("Y", "auth-file", "FILE", .mapped("require a login, from lines of user:password")),
        .init(
            "S", "enable-sasl", nil, .mapped("require a login, from -Y, $MEMCACHED_SASL_PWDB or a directive")),
        .init("Z", "enable-ssl", nil, .mapped("use TLS, with the ssl_ options of -o")),
        .init("F", "disable-flush-all", nil, .mapped("refuse flush_all")),
        .init("o", "extended", "OPTIONS", .mapped("idle_timeout and the ssl_ options, separated by commas")),
        .init("U", "udp-port", "0", .mapped("there is no UDP")),
        .init("h", "help", nil, .mapped("print this and exit")),
        .init("V", "version", nil, .mapped("print the version and exit")),
        .init("f", "slab-growth-factor", "FACTOR", .withoutEffect),
        .init("n", "slab-min-size", "BYTES", .withoutEffect),
        .init("R", "max-reqs-per-event", "COUNT", .withoutEffect),
        .init("N", "napi-ids", "COUNT", .withoutEffect),
        .init("L", "enable-largepages", nil, .withoutEffect),
        .init("C", "disable-cas", nil, .withoutEffect),
        .init("B", "protocol", "NAME", .withoutEffect),
        .init("W", "disable-watch", nil, .withoutEffect),
        .init("d", "daemon", nil, .refused("Coronet runs in the foreground; start it from a systemd unit")),
        .init("e", "memory-file", "FILE", .refused("to keep the data over a restart, add -- --save 3600 1")),
        .init("A", "enable-shutdown", nil, .refused("there is no shutdown command; send SIGTERM")),
        .init("X", "disable-dumping", nil, .refused("whoever may read the statistics can list the keys")),
        .init("k", "lock-memory", nil, .refused("set MemorySwapMax=0 in the unit")),
        .init("r", "enable-coredumps", nil, .refused("set LimitCORE=infinity in the unit")),
        .init("D", nil, "CHARACTER", .refused("there is no stats detail; use -- --key-group")),
        .init("i", "license", nil, .refused("see the file LICENSE")),
    ]

    /// The options of `-o` that tune what only memcached has.
    static let optionsWithoutEffect = Set(
        """
        slab_reassign no_slab_reassign slab_automove no_slab_automove slab_automove_ratio slab_automove_window
        slab_automove_freeratio slab_sizes slab_chunk_max no_chunked_items lru_crawler no_lru_crawler
        lru_crawler_sleep lru_crawler_tocrawl lru_maintainer no_lru_maintainer hot_lru_pct warm_lru_pct
        hot_max_factor warm_max_factor temporary_ttl tail_repair_time hashpower no_hashexpand hash_algorithm
        modern no_modern inline_ascii_resp no_inline_ascii_resp resp_obj_mem_limit no_drop_privileges
        relaxed_privileges maxconns_fast no_maxconns_fast read_buf_mem_limit watcher_logbuf_size
        worker_logbuf_size ssl_wbuf_size ssl_kernel_tls ssl_session_cache track_sizes
        """.split(whereSeparator: \.isWhitespace).map(String.init))

    /// Why another option of `-o` is refused.
    static func refusal(ofOption name: String) -> String {
        switch name {
        case _ where name.hasPrefix("ext_"): "there is no extstore; all values are in memory"
        case _ where name.hasPrefix("proxy_"): "see coronet proxy"
        case "drop_privileges": "set SystemCallFilter= in the unit"
        case "sock_cookie_id": "packets are not marked"
        default: "unknown option"
        }
    }

    /// Takes words apart as `getopt_long` does: `-Mm64`, `-m 64`, `--memory-limit=64`, or `--thr 2` if no other name begins so.
    /// - Returns: also the words that are no flags.
    static func parse(_ words: [String], place: String) throws(ConfigError) -> (
        flags: [(flag: MemcachedFlag, value: String)], others: [String]
    ) {
        var (rest, flags, others) = (words[...], [(flag: MemcachedFlag, value: String)](), [String]())
        func add(_ flag: MemcachedFlag, joined: Substring?) throws(ConfigError) {
            guard let value = flag.value == nil ? "" : joined.map(String.init) ?? rest.popFirst() else {
                throw ConfigError(place: place, text: "\(flag.title) needs a value")
            }
            // Helm charts pass "-m 64" as one argument.
            flags.append((flag, String(value.drop(while: \.isWhitespace))))
        }
        while let word = rest.popFirst() {
            if word.hasPrefix("--") {
                let parts = word.dropFirst(2).split(
                    separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                let (name, found) = (String(parts[0]), all.filter { $0.name?.hasPrefix(parts[0]) == true })
                guard let flag = found.count == 1 ? found[0] : found.first(where: { $0.name == name }) else {
                    throw ConfigError(
                        place: place,
                        text:
                            "--\(name.prefix { !$0.isWhitespace }) is not one of memcached's flags; directives follow after --"
                    )
                }
                try add(flag, joined: parts.dropFirst().first)
            } else if word.hasPrefix("-"), word.count > 1 {
                var letters = word.dropFirst()
                while let letter = letters.popFirst() {
                    guard let flag = all.first(where: { $0.letter == letter }) else {
                        throw ConfigError(place: place, text: "-\(letter) is not one of memcached's flags")
                    }
                    try add(flag, joined: letters.isEmpty ? nil : letters)
                    if flag.value != nil { break }
                }
            } else {
                others.append(word)
            }
        }
        return (flags, others)
    }

    static var help: String {
        var (lines, ignored) = ([String](), [String]())
        for flag in all {
            if case .withoutEffect = flag.standing { ignored.append("-\(flag.letter)") }
            guard case .mapped(let text) = flag.standing else { continue }
            let usage = "  -\(flag.letter), --\(flag.name ?? "") \(flag.value ?? "")"
            lines.append(usage + String(repeating: " ", count: max(1, 32 - usage.count)) + text)
        }
        return """
            OVERVIEW: Run a node with memcached's flags and defaults.

            USAGE: coronet memcached [memcached.conf] [flags] [-- --directive value ...]

            \(lines.joined(separator: "\n"))

            Accepted without effect: \(ignored.joined(separator: " ")), and the options of -o that tune memcached's internals.
            For the directives, see coronet node --help.
            """
    }
}
