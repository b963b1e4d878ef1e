import Wire

/// The questions that a replica asks just before PSYNC, to learn whether this server may replace its data.
package struct PrimaryCheck {
    private enum Question {
        /// Coronet compares the node ID itself, which needs no further ACL permission.
        case confirmID(String)
        /// For other servers.
        case askID(String)
        /// Valkey hands over only to a replica that has told it its node ID.
        case announceID(String)
        case askPosition(FullSyncRefusal, own: HistoryPosition, lastWrite: Int64?)
    }

    private static let infoBytesMax = 1 << 20
    /// The start of a server's reply to `REPLCONF primary-id` with another node's ID.
    package static let wrongNodeCode = "WRONGNODE"

    private var question: Question?
    private var ownID: String?
    /// The length of the bulk reply whose first line has been taken.
    private var bulkBytes: Int?

    /// Asks nothing.
    package init() {}

    /// In a cluster: the server must be the member with this ID. Another may have taken over its address.
    package init(nodeID: String, ownID: String? = nil) {
        (question, self.ownID) = (.confirmID(nodeID), ownID)
    }

    /// Outside a cluster, for a replica that holds keys.
    /// - Parameter lastWrite: the primary needs the stream only up to this offset.
    package init(refusing refusal: FullSyncRefusal, own: HistoryPosition, lastWrite: Int64? = nil) {
        question = .askPosition(refusal, own: own, lastWrite: lastWrite)
    }

    /// What to send next; nil once the server has passed.
    var command: [String]? {
        switch question {
        case .confirmID(let id): ["REPLCONF", "primary-id", id]
        case .askID: ["CLUSTER", "MYID"]
        case .announceID(let id): ["REPLCONF", "set-cluster-node-id", id]
        case .askPosition: ["INFO", "replication"]
        case nil: nil
        }
    }

    /// Takes the reply to `command` off `input`. False until all of it is there.
    mutating func takeReply(from input: inout ByteBuffer) throws(ReplicationError) -> Bool {
        guard let reply = try takeText(from: &input) else { return false }
        switch question.take() {
        case .confirmID(let id):
            if reply.hasPrefix("-\(Self.wrongNodeCode)") { throw Self.wrongNode(id, reply) }
            if !reply.hasPrefix("+") { question = .askID(id) }
        case .askID(let id):
            // A server that may not say leaves it to the bus, which has identified it before this connection was made.
            let isSilent = reply.hasPrefix("-NOPERM") || reply.hasPrefix("-ERR unknown command")
            if reply.hasPrefix("-NOAUTH") { throw Handshake.refusal(of: "CLUSTER MYID", reply) }
            guard reply == id || isSilent else { throw Self.wrongNode(id, reply) }
            question = ownID.map { .announceID($0) }
        // Redis does not know the option.
        case .announceID: break
        case .askPosition(let refusal, let own, let lastWrite):
            guard let position = Self.position(inInfo: reply) else {
                throw Handshake.refusal(of: "INFO, which replica-refuse-full-sync needs,", reply)
            }
            guard let reason = refusal.reason(against: position.relation(to: own)) else { break }
            if let lastWrite, [.same, .ahead].contains(position.relation(to: own.rewound(to: lastWrite))) {
                break
            }
            throw ReplicationError(
                "full sync refused: \(reason). Keep this data with REPLICAOF NO ONE, or discard it with "
                    + "CONFIG SET replica-refuse-full-sync no")
        case nil: break
        }
        return true
    }

    private static func wrongNode(_ id: String, _ reply: String) -> ReplicationError {
        ReplicationError("the server at this address is not node \(id): it answered '\(reply.prefix(200))'")
    }

    /// A status or error with its first character, or the content of a bulk string.
    private mutating func takeText(from input: inout ByteBuffer) throws(ReplicationError) -> String? {
        if bulkBytes == nil {
            guard let line = try input.takeLine() else { return nil }
            guard line.hasPrefix("$") else { return line }
            guard let count = Int(line.dropFirst()), (0...Self.infoBytesMax).contains(count) else {
                throw Handshake.refusal(of: command?.first ?? "", line)
            }
            bulkBytes = count
        }
        guard let count = bulkBytes, input.count >= count + 2 else { return nil }
        let text = input.bytes.extracting(0..<count).text
        input.removePrefix(count + 2)
        bulkBytes = nil
        return text
    }

    private static func position(inInfo text: String) -> HistoryPosition? {
        var fields: [Substring: Substring] = [:]
        for line in text.split(separator: "\r\n" as Character) {
            let parts = line.split(separator: ":", maxSplits: 1)
            if parts.count == 2 { fields[parts[0]] = parts[1] }
        }
        let own = "\(fields["master_replid"] ?? "")@\(fields["master_repl_offset"] ?? "")"
        if let ancestors = fields["master_repl_ancestors"] { return HistoryPosition("\(own)/\(ancestors)") }
        // Redis names one ancestor, and the first byte that it does not share.
        guard let id = fields["master_replid2"],
            let next = fields["second_repl_offset"].flatMap({ Int64($0) }),
            next > 0
        else { return HistoryPosition(own) }
        return HistoryPosition("\(own)/\(id)@\(next - 1)")
    }
}
