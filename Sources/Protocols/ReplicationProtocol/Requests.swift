import Wire

/// What a replica says about itself with REPLCONF before it asks for the stream.
package struct ReplicaOptions: Sendable {
    package private(set) var host: String?
    package private(set) var port: UInt16 = 0
    package private(set) var role = ReplicaRoster.Role()
    /// It accepts a snapshot whose length is not known in advance.
    package private(set) var acceptsEndMark = false
    /// It accepts a new replication ID with `+CONTINUE`.
    package private(set) var acceptsNewID = false
    /// It can take the stream over several connections.
    package private(set) var acceptsFlows = false
    package private(set) var acceptsProbes = false
    /// The primary's answer to that, if it agrees.
    package var flowOffer: FlowOffer?
    /// It counts as syncing until it is told that it has caught up.
    package private(set) var awaitsCatchUpNotice = false
    package private(set) var wantsStream = true
    package private(set) var wantsKeys = true
    /// Which server it is, as far as that decides how it gets the TTLs of hash fields.
    package private(set) var server = Server.other

    package enum Server: Sendable {
        case coronet, valkey9, other
    }

    package init() {}

    /// Takes one option. Throws the error reply.
    package mutating func set(_ name: String, to value: String) throws(ReplicationError) {
        switch name.lowercased() {
        case "listening-port":
            guard let number = value == "-1" ? 0 : UInt16(value) else { throw .notInteger }
            (port, role.hidesPort) = (number, value == "-1")
        case "ip-address":
            guard NodeAddress.isHost(value) else {
                throw ReplicationError("ERR REPLCONF ip-address is not a host name or address")
            }
            host = value
        case "capa":
            if value.lowercased() == "eof" { acceptsEndMark = true }
            if value.lowercased() == "import" { role.isImport = true }
            if value.lowercased() == "psync2" { acceptsNewID = true }
            if value.lowercased() == CatchUpProgress.capability { awaitsCatchUpNotice = true }
            if value.lowercased() == Frame.probeCapability { acceptsProbes = true }
            if value.lowercased() == "flows" { (acceptsFlows, server) = (true, .coronet) }
        case "version":
            // Coronet also announces Valkey's version, but before its capabilities. Valkey does so after them.
            guard server == .other, Int(value.prefix { $0 != "." }) ?? 0 >= 9 else { return }
            server = acceptsNewID ? .valkey9 : .coronet
        // A Valkey replica names itself for Valkey's hand-over; this server hands over on the cluster bus.
        case "set-cluster-node-id": break
        case "rdb-only":
            guard value == "0" || value == "1" else { throw .notInteger }
            wantsStream = value == "0"
        case "rdb-filter-only":
            guard ["", "functions"].contains(value.lowercased()) else {
                throw ReplicationError("ERR Unsupported rdb-filter-only option: \(value.prefix(64))")
            }
            wantsKeys = false
        default: throw ReplicationError("ERR Unrecognized REPLCONF option: \(name.prefix(64))")
        }
    }
}

/// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]
package struct FailoverRequest: Equatable, Sendable {
    package private(set) var target: NodeAddress?
    package private(set) var isForced = false
    package private(set) var isAbort = false
    package private(set) var timeoutMillis: Int64?

    /// Parses the words after the command's name. Throws the error reply.
    package init(_ words: [String]) throws(ReplicationError) {
        var rest = words[...]
        while let word = rest.popFirst() {
            switch word.lowercased() {
            case "abort" where words.count == 1: isAbort = true
            case "force" where !isForced: isForced = true
            case "timeout" where timeoutMillis == nil && !rest.isEmpty:
                guard let millis = Int64(rest.removeFirst()) else { throw .notInteger }
                guard millis > 0 else {
                    throw ReplicationError("ERR FAILOVER timeout must be greater than 0")
                }
                timeoutMillis = min(millis, 1 << 40)
            case "to" where target == nil && rest.count >= 2:
                let host = rest.removeFirst()
                guard let port = UInt16(rest.removeFirst()) else { throw .notInteger }
                target = NodeAddress(host: host, port: port)
            default: throw ReplicationError("ERR syntax error")
            }
        }
    }

    /// The error reply if a primary with these replicas cannot begin.
    package func refusal(by roster: ReplicaRoster) -> String? {
        if roster.replicas.allSatisfy(\.role.isImport) { return "ERR FAILOVER requires connected replicas." }
        if isForced, target == nil || timeoutMillis == nil {
            return "ERR FAILOVER with force option requires both a timeout and target HOST and IP."
        }
        guard let target else { return nil }
        guard let replica = roster.replicas.first(where: { $0.address == target }) else {
            return "ERR FAILOVER target HOST and PORT is not a replica."
        }
        return replica.stage == .online ? nil : "ERR FAILOVER target replica is not online."
    }

    /// A replica that may take over from a primary which has stopped at `offset`.
    package func successor(in roster: ReplicaRoster, offset: Int64) -> NodeAddress? {
        roster.replicas.first {
            $0.offset ?? -1 >= offset && $0.address.port != 0 && $0.address == target ?? $0.address
        }?.address
    }
}

extension ReplicationError {
    package static var notInteger: ReplicationError {
        ReplicationError("ERR value is not an integer or out of range")
    }
}
