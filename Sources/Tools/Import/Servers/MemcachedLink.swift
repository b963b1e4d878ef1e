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

    /// False for a server that runs with `-M`.
    func evicts() throws -> Bool {
        var (evicts, line) = (true, try ask("stats settings"))
        while line.hasPrefix("STAT ") {
            if line == "STAT evictions off" { evicts = false }
            line = try pipe.line(idle)
        }
        return evicts
    }

    /// Shows all keys of a listing to `body`, some hundred at a time, until it returns false.
    static func readKeys(of spool: Spool, _ body: ([[UInt8]]) throws -> Bool) throws {
        spool.rewind()
        var parser = ListingParser()
        while case let bytes = try spool.read(), !bytes.isEmpty {
            guard try body(parser.keys(in: bytes)) else { return }
        }
    }

    /// The listing is read as fast as it comes. While memcached cannot send it, it keeps a lock that its other clients wait for.
    func spoolListing() throws -> Spool {
        let spool = try Spool()
        // `all` walks the LRU lists, and misses keys that move between them. Older servers have nothing else.
        var line = try ask("lru_crawler metadump hash")
        if line.hasPrefix("BADCLASS") { line = try ask("lru_crawler metadump all") }
        // Servers from 1.6.43 on confirm the request first.
        if line == "OK" { line = try pipe.line(idle) }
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

    /// A key with spaces or control characters is named in Base64, and memcached takes at most 250 bytes of that.
    static func canName(_ key: [UInt8]) -> Bool { key.count <= 186 || isPlain(key) }

    private static func isPlain(_ key: [UInt8]) -> Bool { key.allSatisfy { $0 > 32 && $0 != 127 } }

    private func add(_ command: String, _ key: [UInt8], _ flags: String) {
        pipe.output.buffer.append(Array("\(command) ".utf8))
        if Self.isPlain(key) {
            pipe.output.buffer.append(key)
        } else {
            Base64.encode(key.span.raw, into: &pipe.output.buffer)
        }
        pipe.output.buffer.append(Array("\(Self.isPlain(key) ? "" : " b") \(flags)\r\n".utf8))
    }

    /// Shows each key with its item to `body`; nil if it is gone or invalidated. No key counts as used by that.
    func fetch(_ keys: [[UInt8]], _ body: ([UInt8], Item?) throws -> Void) throws {
        var won: [(key: [UInt8], version: Substring)] = []
        for key in keys { add("mg", key, "v f t c u") }
        try pipe.flush()
        for key in keys {
            let line = try pipe.line(idle)
            guard line != "EN" else {
                try body(key, nil)
                continue
            }
            guard let header = ItemHeader(line) else {
                throw ImportError("\(pipe.address) answered \(line.prefix(200)) for the key \(key.shown)")
            }
            while pipe.input.count < header.length + 2 { try pipe.fill(idle) }
            let item = Item(
                value: pipe.input.copy(0..<header.length), flags: header.flags, ttlSeconds: header.ttlSeconds)
            pipe.input.removePrefix(header.length + 2)
            if let version = header.wonVersion { won.append((key, version)) }
            try body(key, header.isInvalid ? nil : item)
        }
        // The first reader of a stale item gets the token to refresh it. Marking the item again gives that to the next one.
        for (key, version) in won { add("md", key, "I C\(version)") }
        try pipe.flush()
        for _ in won { _ = try pipe.line(idle) }
    }
}
