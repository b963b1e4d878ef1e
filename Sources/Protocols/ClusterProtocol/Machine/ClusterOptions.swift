/// The settings that the machine reads. Times are in milliseconds.
package struct ClusterOptions: Equatable, Sendable {
    /// `cluster-preferred-endpoint-type`
    package enum EndpointType: String, Sendable {
        case ip, hostname
        case unknown = "unknown-endpoint"
    }

    /// What other members are told. With an empty IP address they use the one they see.
    package var address = MemberAddress()
    /// The client port with the transport that the bus does not use; 0 if there is none.
    package var otherPort: UInt16 = 0
    /// Replication uses TLS and the bus does not, or the reverse.
    package var replicatesOnOtherPort = false
    package var hostname = ""
    package var layout = MemberLayout()
    package var endpointType = EndpointType.ip
    package var nodeTimeout: Int64 = 15_000
    package var manualFailoverTimeout: Int64 = 5000
    /// How long gossip cannot bring back a forgotten member.
    package var banTime: Int64 = 60_000
    package var replicaValidityFactor: Int64 = 10
    /// How long a shard waits for a primary that has stopped with writes that its replicas lack. Negative for no limit.
    package var savedWritesTimeout: Int64 = 60_000
    package var replicationPingPeriod: Int64 = 10_000
    package var neverFailsOver = false
    package var migrationBarrier = 1
    package var allowsReplicaMigration = true
    package var requiresFullCoverage = true
    package var allowsReadsWhenDown = false

    package init() {}

    /// The host that clients are sent to; nil tells them to keep the one they use.
    func host(of member: Member) -> String? {
        switch endpointType {
        case .ip: member.address.ip
        case .hostname: member.hostname.isEmpty ? "?" : member.hostname
        case .unknown: nil
        }
    }
}

/// The state of this node's replication, as far as elections depend on it.
package struct ReplicationStatus: Sendable {
    package var offset: Int64 = 0
    package var isLinkUp = false
    /// Nil on a replica that holds no complete copy.
    package var millisSinceContact: Int64?
    /// The link has been up since the last `follow`, if only between two ticks.
    package var hasSynced = false
    /// Since the primary's stream last flowed, also if this replica had not caught up, or a full sync has replaced its data since. Nil if
    /// it has not flowed since the last `follow`.
    package var millisSinceStream: Int64?
}

/// What the machine asks its node to do.
package enum ClusterAction: Equatable, Sendable {
    case connect(LinkID, host: String, port: UInt16)
    /// The frame must not leave before nodes.conf has been saved at `version` or later.
    case send(LinkID, frame: [UInt8], version: Int)
    case close(LinkID)
    case follow(host: String, port: UInt16)
    case becomePrimary
    /// To be answered with `writesPaused`.
    case pauseWrites(millis: Int64)
    case resumeWrites
    /// The answer to `depart`: the node may stop.
    case departed
    case deleteKeys(SlotSet)
    /// Another member has published a message.
    case deliver(channel: [UInt8], payload: [UInt8], isSharded: Bool)
    case notice(String)
    case warning(String)
}
