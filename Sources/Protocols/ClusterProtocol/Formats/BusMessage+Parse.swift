import ReplicationProtocol
import Wire

/// Why bytes are not a bus frame.
package struct FrameError: Error, Equatable {
    package let reason: String
}

extension BusMessage {
    /// Enough for gossip about every member of the largest cluster.
    static let controlBytesMax = 1 << 20
    /// For frames that carry application data: a 512 MiB message and its channel.
    static let dataBytesMax = 513 << 20

    /// Reads the frame at the start of `bytes`.
    /// - Returns: nil while it is incomplete. The message is nil for a version or type that only other servers use.
    package static func parse(_ bytes: RawSpan) throws(FrameError) -> (message: BusMessage?, length: Int)? {
        var reader = FrameReader(end: bytes.byteCount)
        guard bytes.byteCount >= 4 else { return nil }
        guard try reader.number(bytes, 4) == signature else { throw FrameError(reason: "wrong signature") }
        guard bytes.byteCount >= 16 else { return nil }
        let length = Int(try reader.number(bytes, 4))
        let version = try reader.number(bytes, 2)
        let port = try reader.short(bytes)
        let type = try reader.short(bytes)
        let kind = version == 1 && type != Kind.module.rawValue ? Kind(rawValue: type) : nil
        let isData = kind == nil || kind == .publish || kind == .publishShard
        guard length >= (kind == nil ? 16 : headerBytes), length <= (isData ? dataBytesMax : controlBytesMax)
        else { throw FrameError(reason: "invalid length \(length) for message type \(type)") }
        guard bytes.byteCount >= length else { return nil }
        guard let kind else { return (nil, length) }
        reader.end = length
        var message = try reader.message(bytes, kind)
        message.address.port = port
        guard reader.offset == length else { throw FrameError(reason: "extra bytes after the message") }
        return (message, length)
    }
}

/// A position in a frame. Every read checks that it stays before `end`.
private struct FrameReader {
    var offset = 0
    var end: Int

    @discardableResult
    mutating func take(_ count: Int) throws(FrameError) -> Range<Int> {
        guard count <= end - offset else { throw FrameError(reason: "a field extends beyond the frame") }
        offset += count
        return offset - count..<offset
    }

    mutating func number(_ bytes: RawSpan, _ count: Int) throws(FrameError) -> UInt64 {
        var value: UInt64 = 0
        for index in try take(count) { value = value << 8 | UInt64(bytes.byte(at: index)) }
        return value
    }

    mutating func short(_ bytes: RawSpan) throws(FrameError) -> UInt16 { UInt16(try number(bytes, 2)) }

    mutating func text(_ bytes: RawSpan, _ count: Int) throws(FrameError) -> String {
        let start = try take(count).lowerBound
        var stop = start
        while stop < offset, bytes.byte(at: stop) != 0 { stop += 1 }
        return stop == start ? "" : bytes.extracting(start..<stop).text
    }

    mutating func optionalID(_ bytes: RawSpan) throws(FrameError) -> NodeID? {
        let start = try take(NodeID.length).lowerBound
        if bytes.byte(at: start) == 0 { return nil }
        guard let id = NodeID(in: bytes, at: start) else { throw FrameError(reason: "invalid node ID") }
        return id
    }

    mutating func id(_ bytes: RawSpan) throws(FrameError) -> NodeID {
        guard let id = try optionalID(bytes) else { throw FrameError(reason: "missing node ID") }
        return id
    }

    mutating func ip(_ bytes: RawSpan) throws(FrameError) -> String {
        let ip = try text(bytes, MemberAddress.ipFieldBytes)
        // Redis's placeholder for an address that it could not look up.
        if ip == "?" { return "" }
        guard MemberAddress.isValid(ip: ip) else { throw FrameError(reason: "invalid IP address") }
        return ip
    }

    mutating func slots(_ bytes: RawSpan) throws(FrameError) -> SlotSet {
        let start = try take(SlotSet.wordCount * 8).lowerBound
        var words = SlotSet.empty.words
        var index = 0
        while index < SlotSet.wordCount {
            words[index] = bytes.word(at: start + 8 * index)
            index += 1
        }
        return SlotSet(words: words)
    }

    /// Everything after the type.
    mutating func message(_ bytes: RawSpan, _ kind: BusMessage.Kind) throws(FrameError) -> BusMessage {
        let gossipCount = Int(try short(bytes))
        let currentEpoch = try number(bytes, 8)
        let configEpoch = try number(bytes, 8)
        let replicationOffset = Int64(bitPattern: try number(bytes, 8))
        var message = BusMessage(
            kind: kind, sender: try id(bytes), currentEpoch: currentEpoch, configEpoch: configEpoch,
            slots: try slots(bytes), offset: replicationOffset, primaryID: try optionalID(bytes))
        guard message.primaryID != message.sender else {
            throw FrameError(reason: "the sender replicates itself")
        }
        message.address.ip = try ip(bytes)
        let extensionCount = Int(try short(bytes))
        try take(24)
        let failoverFlags = try number(bytes, 1)
        message.isCoronet = try number(bytes, 4) == BusMessage.coronetMark
        let coronetFlags = try number(bytes, 1)
        message.hasLostData = coronetFlags & 1 != 0 && message.isCoronet
        message.discardsStrayKeys = coronetFlags & 2 != 0 && message.isCoronet
        if message.isCoronet { message.restartFlags = RestartFlags(rawValue: UInt8(coronetFlags & 0x7C)) }
        message.stopsWithData = failoverFlags & 1 != 0 && message.isCoronet
        message.asksIfLoading = failoverFlags & 2 != 0 && message.isCoronet
        message.cannotStand = failoverFlags & 4 != 0 && message.isCoronet
        message.canTakeOver = coronetFlags & 128 != 0 && message.isCoronet
        message.otherPort = try short(bytes)
        message.address.busPort = try short(bytes)
        message.flags = MemberFlags(rawValue: try short(bytes))
        message.isClusterDown = try number(bytes, 1) != 0
        let bits = try number(bytes, 3) >> 16
        message.isPaused = bits & 1 != 0
        message.isForced = bits & 2 != 0
        message.body = try body(
            bytes, kind, gossip: gossipCount, extensions: bits & 4 != 0 ? extensionCount : 0)
        return message
    }

    mutating func body(
        _ bytes: RawSpan, _ kind: BusMessage.Kind, gossip gossipCount: Int, extensions: Int
    ) throws(FrameError) -> BusMessage.Body {
        switch kind {
        case .ping, .pong, .meet:
            var heartbeat = BusMessage.Heartbeat()
            heartbeat.gossip.reserveCapacity(min(gossipCount, ClusterMachine.membersMax))
            for _ in 0..<gossipCount { heartbeat.gossip.append(try gossip(bytes)) }
            for _ in 0..<extensions { try readExtension(bytes, into: &heartbeat) }
            return .heartbeat(heartbeat)
        case .fail:
            var ids = [try id(bytes)]
            while end - offset >= NodeID.length { ids.append(try id(bytes)) }
            return ids.count == 1 ? .fail(ids[0]) : .failures(ids)
        case .publish, .publishShard:
            let (channelBytes, payloadBytes) = (Int(try number(bytes, 4)), Int(try number(bytes, 4)))
            let (channel, payload) = (try take(channelBytes), try take(payloadBytes))
            return .publish(
                channel: bytes.extracting(channel).copied(), payload: bytes.extracting(payload).copied())
        case .update:
            let epoch = try number(bytes, 8)
            return .update(try id(bytes), configEpoch: epoch, try slots(bytes))
        case .voteRequest, .vote, .manualFailover, .module: return .empty
        }
    }

    mutating func gossip(_ bytes: RawSpan) throws(FrameError) -> BusMessage.Gossip {
        let entry = try BusMessage.Gossip(
            id: id(bytes), pingSentSeconds: UInt32(number(bytes, 4)),
            pongReceivedSeconds: UInt32(number(bytes, 4)),
            address: MemberAddress(ip: ip(bytes), port: short(bytes), busPort: short(bytes)),
            flags: MemberFlags(rawValue: short(bytes)))
        try take(4)
        return entry
    }

    mutating func readExtension(_ bytes: RawSpan, into heartbeat: inout BusMessage.Heartbeat)
        throws(FrameError)
    {
        let length = Int(try number(bytes, 4))
        let type = try number(bytes, 4) >> 16
        guard length >= 8, length % 8 == 0 else {
            throw FrameError(reason: "invalid extension length \(length)")
        }
        let range = try take(length - 8)
        var data = FrameReader(offset: range.lowerBound, end: range.upperBound)
        if type == BusMessage.hostnameExtension {
            heartbeat.hostname = try data.text(bytes, range.count)
            guard MemberAddress.isValid(hostname: heartbeat.hostname) else {
                throw FrameError(reason: "invalid host name")
            }
        } else if type == BusMessage.copyExtension {
            heartbeat.copy = DataCopy(try data.text(bytes, range.count))
            guard heartbeat.copy != nil else { throw FrameError(reason: "invalid description of a copy") }
        } else if type == BusMessage.openSlotExtension {
            let open = try OpenSlot(
                slot: Int(data.short(bytes)), isImporting: data.number(bytes, 6) != 0, peer: data.id(bytes))
            guard open.slot < Slot.count, heartbeat.openSlots.count < OpenSlot.announcedMax else {
                throw FrameError(reason: "invalid open slots")
            }
            heartbeat.openSlots.append(open)
        } else if type == BusMessage.missedWritesExtension {
            let (offset, isWithheld) = try (data.number(bytes, 8), data.number(bytes, 8) != 0)
            heartbeat.missedWrites = try .init(
                primary: data.id(bytes), offset: Int64(clamping: offset), isVoteWithheld: isWithheld)
        } else if type == BusMessage.shardIDExtension {
            heartbeat.shardID = try? data.id(bytes)
        } else if type == BusMessage.metricsPortExtension {
            heartbeat.layout?.metricsPort = try data.short(bytes)
        } else if type == BusMessage.layoutExtension {
            let layout = try MemberLayout(
                coreCount: Int(data.short(bytes)), corePortBase: data.short(bytes),
                stripeWidth: Int(data.short(bytes)), weight: UInt32(data.number(bytes, 4)),
                zone: data.text(bytes, range.count - 10))
            guard 1...1024 ~= layout.coreCount, 1...1024 ~= layout.stripeWidth,
                Int(layout.corePortBase) + layout.coreCount <= 65536
            else { throw FrameError(reason: "invalid core layout") }
            heartbeat.layout = layout
        } else if type == BusMessage.otherCorePortsExtension, let coreCount = heartbeat.layout?.coreCount {
            let base = try data.short(bytes)
            guard Int(base) + coreCount <= 65536 else { throw FrameError(reason: "invalid core layout") }
            heartbeat.layout?.otherCorePortBase = base
        }
    }
}
