import Buffers
import Commands
import Keyspace
import Wire

// What the shard does around the requests and steps that it serves.
extension ShardOwner {
    /// Prefetches all buckets. Entries and values are prefetched a few requests ahead of the one that runs.
    @inline(__always)
    func beginPrefetch(of requests: borrowing RequestBlock) {
        for index in requests.indices {
            shard.prefetchBucket(requests[index].hash, in: requests[index].database)
        }
        let ahead = shard.lookahead
        for index in 0..<min(ahead.entry, requests.count) { prefetchEntry(of: requests[index]) }
        for index in 0..<min(ahead.value, requests.count) { prefetchValue(of: requests[index]) }
    }

    /// Moves the lengths of a share's answers behind its reply, if there are several.
    @inline(__always)
    mutating func endShare(at index: Int, _ body: inout HopBatch.Body, from first: Int) {
        let count = answerLengths.count &- first
        if count > 1 {
            body.requests[index].answerCount = UInt32(count)
            for place in first..<answerLengths.count {
                let length = UInt64(truncatingIfNeeded: answerLengths[place])
                body.replies.buffer.append(word: length, length: 8)
            }
        }
        if first == 0 { answerLengths.removeAll(keptMax: 1 << 12) }
        answerLengths.truncate(to: first)
    }

    @inline(__always)
    func prefetchEntry(of request: HopRequest) {
        shard.prefetchEntry(request.hash, in: request.database)
    }

    @inline(__always)
    func prefetchValue(of request: HopRequest) {
        shard.prefetchValue(request.hash, in: request.database)
    }

    /// Whether a request has none of the features that `serveOne` would have to look at.
    @inline(__always)
    func isPlain(at index: Int, in body: borrowing HopBatch.Body) -> Bool {
        body.requests[index].attachment == nil && !body.requests[index].isTrial && !body.hasCharges
            && !shard.observation.isActive
            && body.requests[index].flags.rawValue
                & (CallFlags.checksKeys.rawValue | CallFlags.mayBlock.rawValue) == 0
    }

    var bytesOfPins: Int {
        @inline(never) get { shard.pins?.reduce(0) { $0 + $1.pin.byteCount } ?? 0 }
    }

    /// Attaches the values that the shard has pinned to the reply that is being written. In a transaction, that is the reply to EXEC.
    @inline(never)
    mutating func keepPins(in body: inout HopBatch.Body, _ base: borrowing CoreBase) {
        guard let pins = shard.pins.take(), !pins.isEmpty else { return }
        let start = body.replyStart(Int(body.answeredCount))
        body.pin(pins.map { PinnedValue($0, from: lender ?? base.id, since: start) })
    }

    @inline(__always)
    mutating func getEach(_ call: borrowing Call, reply: inout ReplyWriter) {
        answerLengths.append(call.arguments.count &- 1, like: 0) {
            Executor.getEach(call, on: &shard, reply: &reply, lengths: &$0)
        }
    }

    /// Counts a reply against its client's limit, or abandons it.
    /// - Parameter keyCount: the reply has an answer for each of so many keys.
    @inline(never)
    mutating func end(
        _ charge: ReplyCharge, of replies: inout ReplyWriter, since start: Int, pinnedBytes: Int,
        keyCount: Int
    ) {
        let isAbandoned = replies.isOverLimit
        charge.end(&replies, since: start, pinnedBytes: pinnedBytes)
        guard isAbandoned else { return }
        for placed in shard.pins.take() ?? [] { shard.endPin(placed.pin) }
        // The error is the first key's answer.
        let first = answerLengths.count - keyCount
        for key in 0..<keyCount {
            answerLengths[first + key] = key == 0 ? replies.buffer.count - start : 0
        }
    }

    /// All shards had room: what the part has stored stays.
    mutating func keepStores(of part: Part, _ step: Step, _ base: borrowing CoreBase) {
        guard !part.replaced.isEmpty else { return }
        for replaced in exchange(&part.replaced, with: []) { shard.settle(replaced) }
        guard let request = part.announced.take(), let database = step.work.command?.database else { return }
        // It has told of what it replaced when it stored. Any types that are noted now are those of another command.
        (shard.observation.isMuted, shard.observation.formerKinds) = (true, [:])
        let hash = shard.hash(request.arguments[1])
        shard.notifyWrite(
            Call(.mset, request.arguments, hash: hash, database: database, now: base.now, flags: step.flags))
        shard.observation.isMuted = false
    }

    /// Takes back what was stored: keys that were not there before (`MultiKey.undo`). The journal gets what has become of them.
    mutating func undoStores(_ part: Part, of call: borrowing Call) {
        guard call.command == .msetnx else { return }
        for write in part.writes where part.stores ?? 0 > 0 {
            guard case .store = write.change else { continue }
            MultiKey.undo(write, of: call, on: &shard)
            part.stores? -= 1
            guard effects.isOn else { continue }
            effects.noteRemovals(of: &shard, at: call.now)
            effects.note(write, of: call, on: &shard)
        }
    }

    mutating func endPins(of values: [PinnedValue], _ base: inout CoreBase) {
        var rest = values
        while let owner = rest.first?.owner {
            let pins = rest.filter { $0.owner == owner }.map(\.pin)
            rest.removeAll { $0.owner == owner }
            if owner == lender ?? base.id {
                for pin in pins { shard.endPin(pin) }
            } else {
                base.tell(owner) { for pin in pins { $0.own.shard.endPin(pin) } }
            }
        }
    }

    mutating func hasKey(_ key: RawSpan, _ base: borrowing CoreBase) -> Bool {
        shard.find(key, shard.hash(key), in: DatabaseIndex(rawValue: 0), at: base.now, .peek) != nil
    }
}
