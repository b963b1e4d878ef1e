import Wire

/// A connection of its own for bulk data, on which a node may be silent for long. Every error names the node.
final class NodeStream {
    let address: NodeAddress
    let connection: NodeConnection
    private var awaitedCount = 0

    init(_ connection: NodeConnection, to address: NodeAddress) {
        (self.connection, self.address) = (connection, address)
        connection.setReceiveSize(bytes: 256 << 10)
    }

    /// Runs a command. An error reply is thrown.
    func run(_ words: [String]) throws {
        if let text = try refusal(of: words.map { Array($0.utf8) }) {
            throw AdminError("\(address): \(words[0]) failed: \(text)")
        }
    }

    /// Runs a command, and returns its reply if that is an error.
    func refusal(of words: [[UInt8]]) throws -> String? {
        let reply = try named { try connection.pipeline([words])[0] }
        if case .error = reply { return reply.text }
        return nil
    }

    /// - Parameter count: the replies that `awaitReplies` is to read.
    func send(_ commands: [UInt8], expecting count: Int = 0) throws {
        awaitedCount += count
        try named { try connection.send(commands) }
    }

    /// Throws the first error among them, also if the node has closed the connection after it.
    func awaitReplies() throws {
        var refusal: String?
        do {
            try named {
                try connection.read(exchange(&awaitedCount, with: 0), waitForMore: connection.fill) { reply in
                    guard refusal == nil, reply.byte(at: 0) == UInt8(ascii: "-") else { return }
                    refusal = reply.extracting(1..<reply.byteCount - 2).text
                }
            }
        } catch {
            if refusal == nil { throw error }
        }
        if let refusal { throw AdminError("\(address) refused a key: \(refusal)") }
    }

    /// Adds at least one byte to the connection's input.
    func fill() throws { try named(connection.fill) }

    private func named<Value>(_ body: () throws -> Value) throws -> Value {
        do { return try body() } catch { throw AdminError("\(address): \(error)") }
    }
}
