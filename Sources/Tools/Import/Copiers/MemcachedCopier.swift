import Backup
import Memcached
import Wire

/// A connection to a memcached server.
final class MemcachedLink {
    struct Item: Equatable {
        var value: [UInt8]
        var flags: String
        /// -1 for none.
        var ttlSeconds: Int
    }

    private let pipe: Pipe
    private let idle: Pipe.Idle

    init(to server: Endpoint, timeoutSeconds: Int, idle: @escaping Pipe.Idle) throws {
        (pipe, self.idle) = (
            try Pipe(to: server.address, of: server, speaksRESP: false, timeoutSeconds: timeoutSeconds), idle
        )
        if let password = server.password {
            let login = "\(server.user ?? "default") \(password)"
            // Without a login to check, the server would store this `set`.
            if try ask("mn").hasPrefix("CLIENT_ERROR"),
                try ask("set login 0 0 \(login.utf8.count)\r\n\(login)") != "STORED"
            {
                throw ImportError("\(server.address): authentication failed")
            }
        }
        let answer = try ask("mn")
        guard answer == "MN" else {
            throw ImportError(
                answer.hasPrefix("CLIENT_ERROR")
                    ? "\(server.address): a login is required; pass --from-user and --from-password"
                    : "\(server.address) answered \(answer.prefix(100)); the import needs memcached 1.6 or later, with its text protocol"
            )
        }
    }

    private func ask(_ request: String) throws -> String {
        try pipe.send(Array("\(request)\r\n".utf8))
        return try pipe.line(idle)
    }

    func statistics() throws -> [String: Int] {
        var (fields, line) = ([String: Int](), try ask("stats"))
        while case let words = line.split(separator: " "), words.count >= 3, words[0] == "STAT" {
            fields[String(words[1])] = Int(words[2])
            line = try pipe.line(idle)
        }
        guard line == "END" else { throw ImportError("\(pipe.address) refused stats: \(line)") }
        return fields
    }

    /// Shows all keys to `body`, some hundred at a time, until it returns false.
    func listKeys(_ body: ([[UInt8]]) throws -> Bool) throws {
        let spool = try spoolListing()
        var rest: [UInt8] = []
        while case let bytes = try spool.read(), !bytes.isEmpty {
            var lines = (rest + bytes).split(separator: 10, omittingEmptySubsequences: false)
            rest = Array(lines.removeLast())
            let keys = lines.filter { $0.starts(with: "key=".utf8) }.map {
                Self.percentDecoded($0.dropFirst(4).prefix { $0 != UInt8(ascii: " ") })
            }
            guard try body(keys) else { return }
        }
    }

    /// The listing is read as fast as it comes. While memcached cannot send it, it keeps a lock that its other clients wait for.
    private func spoolListing() throws -> Spool {
        let spool = try Spool()
        // `all` walks the LRU lists, and misses keys that move between them. Older servers have nothing else.
        var line = try ask("lru_crawler metadump hash")
        if line.hasPrefix("BADCLASS") { line = try ask("lru_crawler metadump all") }
        guard line.hasPrefix("key=") else {
            if line == "END" { return spool }
            let text = "\(pipe.address) does not list its keys: \(line.prefix(200))"
            throw line.hasPrefix("BUSY") || line.contains("try again") ? LinkError(text) : ImportError(text)
        }
        var tail = Array("\(line)\n".utf8)
        try spool.append(tail)
        while true {
            let bytes = pipe.input.copy(0..<pipe.input.count)
            pipe.input.removeAll()
            try spool.append(bytes)
            tail = (tail + bytes.suffix(6)).suffix(6)
            if tail.elementsEqual("\nEND\r\n".utf8) { return spool }
            try pipe.fill(idle)
        }
    }

    /// Shows each key with its item to `body`; nil if it is gone or invalidated. No key counts as used by that.
    func fetch(_ keys: [[UInt8]], _ body: ([UInt8], Item?) throws -> Void) throws {
        for key in keys {
            let isPlain = key.allSatisfy { $0 > 32 && $0 != 127 }
            pipe.output.buffer.append("mg " as StaticString)
            if isPlain {
                pipe.output.buffer.append(key)
            } else {
                Base64.encode(key.span.raw, into: &pipe.output.buffer)
            }
            pipe.output.buffer.append(Array((isPlain ? " v f t u\r\n" : " b v f t u\r\n").utf8))
        }
        try pipe.flush()
        for key in keys {
            let line = try pipe.line(idle)
            let words = line.split(separator: " ")
            guard line != "EN" else {
                try body(key, nil)
                continue
            }
            guard words.count >= 4, words[0] == "VA", let length = Int(words[1]), length >= 0,
                let flags = words.first(where: { $0.first == "f" }),
                let ttl = words.first(where: { $0.first == "t" }).flatMap({ Int($0.dropFirst()) })
            else {
                throw ImportError("\(pipe.address) answered \(line.prefix(200)) for the key \(key.shown)")
            }
            while pipe.input.count < length + 2 { try pipe.fill(idle) }
            let value = pipe.input.copy(0..<length)
            pipe.input.removePrefix(length + 2)
            try body(
                key,
                words.contains("X") || ttl == 0
                    ? nil : Item(value: value, flags: String(flags.dropFirst()), ttlSeconds: ttl))
        }
    }

    private static func percentDecoded(_ text: some Collection<UInt8>) -> [UInt8] {
        var (rest, bytes) = (text[...], [UInt8]())
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%"),
                let escaped = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16)
            else {
                bytes.append(byte)
                continue
            }
            bytes.append(escaped)
            rest = rest.dropFirst(2)
        }
        return bytes
    }
}

/// Copies one memcached server. It stores by `add`, so it overwrites nothing and can repeat whatever it likes.
final class MemcachedCopier: Copier {
    /// memcached takes a longer time for a Unix time.
    private static let relativeSecondsMax = 30 * 86400

    private let server: Endpoint
    private var values: MemcachedLink?
    private var goneCount = 0
    /// The server's process ID, and the Unix time at which it started.
    private var process: (id: Int, start: Int)?

    init(server: Endpoint, _ context: ImportContext, _ panel: CopierPanel) {
        self.server = server
        super.init(context, panel)
    }

    private func connect() throws -> MemcachedLink {
        let link = try MemcachedLink(to: server, timeoutSeconds: options.timeoutSeconds) { [unowned self] in
            try idle()
        }
        let fields = try link.statistics()
        let found = (
            id: fields["pid", default: 0], start: fields["time", default: 0] - fields["uptime", default: 0]
        )
        if let process, process.id != found.id || abs(process.start - found.start) > 5 {
            throw ImportError(
                "\(server.address) has restarted, and has lost the keys that were not copied yet")
        }
        process = found
        return link
    }

    override func copy() throws {
        let (storedBefore, keptBefore) = (writer.storedCount, writer.keptCount)
        try connect().listKeys { keys in
            noteContact()
            writer.doubts.formUnion(keys)
            try settle(wholly: true)
            // After a break, the listing begins again and finds what this copier has stored.
            let kept = max(0, writer.keptCount - keptBefore - storedBefore)
            update { ($0.keyCount, $0.keptCount, $0.expiredCount) = (writer.storedCount, kept, goneCount) }
            return true
        }
        update { $0.hasCopy = true }
    }

    override func reread(_ keys: [[UInt8]]) throws {
        let link = try values.take() ?? connect()
        var byteCount = 0
        try link.fetch(keys) { key, item in
            guard let item else { return goneCount += 1 }
            let ttl =
                [item.ttlSeconds < 0 ? nil : item.ttlSeconds, options.ttlSecondsMax].compactMap { $0 }.min()
                ?? 0
            let time = ttl > Self.relativeSecondsMax ? Int(KeyExport.nowMillis / 1000) + ttl : ttl
            byteCount += key.count + item.value.count
            let value = item.value
            try writer.add(key: key, expecting: .storedOrKept) {
                $0.array(5)
                $0.bulk("MCSTORE")
                $0.bulk(key.span.raw)
                $0.bulk("add")
                $0.bulk("\(item.flags) \(time) \(value.count)")
                $0.bulk(value.span.raw)
            }
        }
        values = link
        try pace(byteCount: byteCount)
    }
}
