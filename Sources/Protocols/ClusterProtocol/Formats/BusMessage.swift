import ReplicationProtocol
import Wire

/// One frame of the cluster bus, version 1. Numbers are big-endian; texts are padded with zero bytes.
///
///        0 "RCmb"          4 length        8 version    10 port    12 type    14 gossip count
///       16 current epoch  24 config epoch 32 offset     40 sender  80 slot bitmap
///     2128 primary      2168 IP address 2214 extension count     2216 reserved
///     2246 other port   2248 bus port   2250 flags    2252 state 2253 message flags     2256 body
///
/// Coronet marks its frames in the last five reserved bytes, which other servers ignore: "CRNT" and a byte of flags.
package struct BusMessage: Equatable, Sendable {
    enum Kind: UInt16, CaseIterable {
        case ping, pong, meet, fail, publish, voteRequest, vote, update, manualFailover, module, publishShard

        /// As in CLUSTER INFO.
        var name: String {
            switch self {
            case .voteRequest: "auth-req"
            case .vote: "auth-ack"
            case .manualFailover: "mfstart"
            default: "\(self)".lowercased()
            }
        }
    }

    /// The sender's view of a third member.
    struct Gossip: Equatable {
        var id: NodeID
        var pingSentSeconds: UInt32
        var pongReceivedSeconds: UInt32
        var address: MemberAddress
        var flags: MemberFlags
    }

    /// A voter's answer to a candidate that lacks writes which its primary has saved.
    struct MissedWrites: Equatable {
        var primary: NodeID
        var offset: Int64
        var isVoteWithheld: Bool
    }

    /// The body of PING, PONG and MEET.
    struct Heartbeat: Equatable {
        var gossip: [Gossip] = []
        var hostname = ""
        var layout: MemberLayout?
        var copy: DataCopy?
        var openSlots: [OpenSlot] = []
        /// Nil if it is the sender's own ID.
        var shardID: NodeID?
        var missedWrites: MissedWrites?
    }

    enum Body: Equatable {
        case empty
        case heartbeat(Heartbeat)
        case fail(NodeID)
        /// A FAIL that names two or more members. Only for Coronet members.
        case failures([NodeID])
        case publish(channel: [UInt8], payload: [UInt8])
        case update(NodeID, configEpoch: UInt64, SlotSet)
    }

    static let signature: UInt64 = 0x5243_6D62
    static let coronetMark: UInt64 = 0x4352_4E54
    static let headerBytes = 2256
    static let hostnameExtension: UInt64 = 0
    /// As in Redis 7.2.
    static let shardIDExtension: UInt64 = 3
    static let layoutExtension: UInt64 = 0x4352
    /// Follows the layout.
    static let metricsPortExtension: UInt64 = 0x434D
    static let otherCorePortsExtension: UInt64 = 0x4354
    static let copyExtension: UInt64 = 0x4344
    static let missedWritesExtension: UInt64 = 0x4357
    /// One for each slot.
    static let openSlotExtension: UInt64 = 0x434F

    var kind: Kind
    var sender: NodeID
    var currentEpoch: UInt64 = 0
    /// A replica sends its primary's config epoch and slots.
    var configEpoch: UInt64 = 0
    var slots = SlotSet.empty
    var offset: Int64 = 0
    var primaryID: NodeID?
    var address = MemberAddress()
    var otherPort: UInt16 = 0
    var flags: MemberFlags = []
    var isClusterDown = false
    /// The sender has paused writes for a manual failover, and `offset` is final.
    var isPaused = false
    /// Asks for a vote although the primary has not failed.
    var isForced = false
    var isCoronet = true
    var hasLostData = false
    var discardsStrayKeys = false
    var restartFlags: RestartFlags = []
    /// A replica that starts a manual failover when its primary sends it MFSTART.
    var canTakeOver = false
    /// A primary that stops, and whose files have all writes of its clients. `offset` is where the last one ends.
    var stopsWithData = false
    /// The recipient has stopped in that way. It answers this PING even while it loads.
    var asksIfLoading = false
    /// See `Member.cannotStand`.
    var cannotStand = false
    var body = Body.empty

    package func encoded() -> [UInt8] {
        var tail = ByteBuffer()
        let counts = encodeBody(into: &tail)
        var frame = ByteBuffer(capacity: Self.headerBytes + tail.count)
        frame.number(Self.signature, 4)
        frame.number(UInt64(Self.headerBytes + tail.count), 4)
        frame.number(1, 2)
        frame.number(UInt64(address.port), 2)
        frame.number(UInt64(kind.rawValue), 2)
        frame.number(UInt64(counts.gossip), 2)
        frame.number(currentEpoch, 8)
        frame.number(configEpoch, 8)
        frame.number(UInt64(bitPattern: offset), 8)
        sender.write(into: &frame)
        frame.bitmap(slots)
        if let primaryID { primaryID.write(into: &frame) } else { frame.padded("", NodeID.length) }
        frame.padded(address.ip, MemberAddress.ipFieldBytes)
        frame.number(UInt64(counts.extensions), 2)
        frame.padded("", 24)
        frame.number((stopsWithData ? 1 : 0) | (asksIfLoading ? 2 : 0) | (cannotStand ? 4 : 0), 1)
        frame.number(isCoronet ? Self.coronetMark : 0, 4)
        let marks: UInt64 = (hasLostData ? 1 : 0) | (discardsStrayKeys ? 2 : 0)
        frame.number(marks | UInt64(restartFlags.rawValue) | (canTakeOver ? 128 : 0), 1)
        frame.number(UInt64(otherPort), 2)
        frame.number(UInt64(address.busPort), 2)
        frame.number(UInt64(flags.rawValue), 2)
        frame.number(isClusterDown ? 1 : 0, 1)
        // Bit 2 says that extensions are understood; newer servers send their host name only then.
        var bits: UInt64 = 4
        if isPaused { bits |= 1 }
        if isForced { bits |= 2 }
        frame.number(bits << 16, 3)
        precondition(frame.count == Self.headerBytes, "a bus header has 2256 bytes")
        frame.append(tail.bytes)
        return frame.bytes.copied()
    }

    private func encodeBody(into bytes: inout ByteBuffer) -> (gossip: Int, extensions: Int) {
        switch body {
        case .empty: break
        case .heartbeat(let heartbeat):
            bytes.reserve(104 * heartbeat.gossip.count + 64)
            for entry in heartbeat.gossip { bytes.gossip(entry) }
            return (heartbeat.gossip.count, bytes.extensions(of: heartbeat))
        case .fail(let id): id.write(into: &bytes)
        case .failures(let ids):
            for id in ids { id.write(into: &bytes) }
        case .publish(let channel, let payload):
            bytes.number(UInt64(channel.count), 4)
            bytes.number(UInt64(payload.count), 4)
            bytes.append(channel)
            bytes.append(payload)
        case .update(let id, let epoch, let slots):
            bytes.number(epoch, 8)
            id.write(into: &bytes)
            bytes.bitmap(slots)
        }
        return (0, 0)
    }
}

extension ByteBuffer {
    fileprivate mutating func number(_ value: UInt64, _ length: Int) {
        append(word: value.byteSwapped >> UInt64(64 - 8 * length), length: length)
    }

    fileprivate mutating func padded(_ text: String, _ length: Int) {
        if !text.isEmpty { append(text) }
        if text.utf8.count < length { append(0, repeating: length - text.utf8.count) }
    }

    fileprivate mutating func bitmap(_ slots: SlotSet) {
        var index = 0
        while index < SlotSet.wordCount {
            append(word: slots.words[index], length: 8)
            index += 1
        }
    }

    fileprivate mutating func gossip(_ entry: BusMessage.Gossip) {
        entry.id.write(into: &self)
        number(UInt64(entry.pingSentSeconds), 4)
        number(UInt64(entry.pongReceivedSeconds), 4)
        padded(entry.address.ip, MemberAddress.ipFieldBytes)
        number(UInt64(entry.address.port), 2)
        number(UInt64(entry.address.busPort), 2)
        number(UInt64(entry.flags.rawValue), 2)
        number(0, 4)
    }

    /// Each is a length, a type, two unused bytes and data padded to a multiple of eight. Returns how many there are.
    fileprivate mutating func extensions(of heartbeat: BusMessage.Heartbeat) -> Int {
        var written = 0
        if !heartbeat.hostname.isEmpty {
            let length = (heartbeat.hostname.utf8.count + 8) & ~7
            number(UInt64(8 + length), 4)
            number(BusMessage.hostnameExtension << 16, 4)
            padded(heartbeat.hostname, length)
            written += 1
        }
        if let layout = heartbeat.layout {
            let length = (10 + layout.zone.utf8.count + 8) & ~7
            number(UInt64(8 + length), 4)
            number(BusMessage.layoutExtension << 16, 4)
            number(UInt64(layout.coreCount), 2)
            number(UInt64(layout.corePortBase), 2)
            number(UInt64(layout.stripeWidth), 2)
            number(UInt64(layout.weight), 4)
            padded(layout.zone, length - 10)
            written += 1
        }
        if let base = heartbeat.layout?.otherCorePortBase, base != 0 {
            number(16, 4)
            number(BusMessage.otherCorePortsExtension << 16, 4)
            number(UInt64(base) << 48, 8)
            written += 1
        }
        if let port = heartbeat.layout?.metricsPort, port != 0 {
            number(16, 4)
            number(BusMessage.metricsPortExtension << 16, 4)
            number(UInt64(port) << 48, 8)
            written += 1
        }
        if let text = heartbeat.copy?.text {
            let length = (text.utf8.count + 8) & ~7
            number(UInt64(8 + length), 4)
            number(BusMessage.copyExtension << 16, 4)
            padded(text, length)
            written += 1
        }
        if let shardID = heartbeat.shardID {
            number(UInt64(8 + NodeID.length), 4)
            number(BusMessage.shardIDExtension << 16, 4)
            shardID.write(into: &self)
            written += 1
        }
        if let missed = heartbeat.missedWrites {
            number(UInt64(24 + NodeID.length), 4)
            number(BusMessage.missedWritesExtension << 16, 4)
            number(UInt64(bitPattern: missed.offset), 8)
            number(missed.isVoteWithheld ? 1 : 0, 8)
            missed.primary.write(into: &self)
            written += 1
        }
        for open in heartbeat.openSlots {
            number(UInt64(16 + NodeID.length), 4)
            number(BusMessage.openSlotExtension << 16, 4)
            number(UInt64(open.slot), 2)
            number(open.isImporting ? 1 : 0, 6)
            open.peer.write(into: &self)
        }
        return written + heartbeat.openSlots.count
    }
}
