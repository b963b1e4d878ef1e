import Durability
import Keyspace
import Wire

/// Runs writes on a node that belongs to a region: it stamps those to merged keys, and applies what other regions send. Lives on
/// one core.
///
/// A merged key is an ordinary string, so commands run on it as they do on any other; its stamps are written afterwards.
package final class RegionWriter {
    package let prefixes: MergedPrefixes
    /// Names this core in stamps. It changes whenever the core's earlier increments may have been lost, since peers may know more
    /// of them than it does.
    package var writer: UInt32
    package private(set) var stampCount = 0
    /// Bytes by which stamps have grown the shard, in all.
    package private(set) var grownBytes = 0
    private let skewMillisMax: Int64
    private var lastTime: UInt64 = 0
    private var isExecuting = false

    package init(prefixes: MergedPrefixes, writer: UInt32, skewMillisMax: Int64) {
        self.prefixes = prefixes
        self.writer = writer
        self.skewMillisMax = skewMillisMax
    }

    /// False if the call is none of its business, and has not been run.
    func execute(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) -> Bool {
        if isExecuting { return false }
        let place = reply.place()
        do throws(CommandError) {
            switch call.command {
            case .regionApply: try apply(call, on: &shard, reply: &reply, effects: &effects)
            case .regionMerge: try merge(call, on: &shard, reply: &reply, effects: &effects)
            case _ where prefixes.isEmpty:
                announceCreation(by: call, on: &shard, effects: &effects)
                return false
            default:
                guard writesMergedKey(call, on: shard), let write = MergedWrite(call.command, call.arguments),
                    write != .regional
                else {
                    return false
                }
                try run(call, as: write, on: &shard, reply: &reply, effects: &effects)
            }
        } catch {
            reply.discard(from: place)
            error.write(for: call, reply: &reply)
        }
        return true
    }

    /// Journals a DEL before a write that may create its key. A link then knows that the passive region needs no earlier value.
    private func announceCreation(by call: borrowing Call, on shard: inout Shard, effects: inout EffectLog) {
        let profile = CommandTable.profile(of: call.command)
        guard profile.deniesOOM(call.command, call.arguments), !call.flags.contains(.replays),
            profile.propagation == .verbatim || profile.propagation == .asRecorded
                || profile.propagation == .valueOnly,
            call.command != .mset, case let keys = call.keyIndices, keys.count == 1,
            shard.find(call, key: keys[0], .peek) == nil
        else { return }
        effects.noteRemovals(of: &shard, at: call.now)
        effects.remove(call.arguments[keys[0]], in: call.database, at: call.now)
    }

    /// Stamps this shard's keys of an MSET or DEL that has run on several cores.
    package func stampPart(_ call: borrowing Call, on shard: inout Shard, effects: inout EffectLog) {
        guard !prefixes.isEmpty, MergedWrite(call.command, call.arguments) != nil else { return }
        for index in call.keyIndices where isWrittenHere(call, key: index, on: shard) {
            // Without room the value is sent under its former stamp, and merges by its bytes.
            _ = stamp(call, key: index, from: nil, as: .value, on: &shard, effects: &effects)
        }
    }

    private func writesMergedKey(_ call: borrowing Call, on shard: borrowing Shard) -> Bool {
        for index in call.keyIndices where isWrittenHere(call, key: index, on: shard) { return true }
        return false
    }

    /// Replication and slot migration bring their keys' stamps along.
    private func isWrittenHere(_ call: borrowing Call, key index: Int, on shard: borrowing Shard) -> Bool {
        prefixes.contains(call.arguments[index]) && !call.flags.contains(.replays)
            && !shard.isHidden(call.arguments[index])
    }

    private func run(
        _ call: borrowing Call, as write: MergedWrite, on shard: inout Shard, reply: inout ReplyWriter,
        effects: inout EffectLog
    ) throws(CommandError) {
        let table = StampTable(of: call.key, in: call.database, at: call.now)
        guard
            write == .removal
                || table.hasRoom(
                    forBytes: call.arguments[call.arguments.count - 1].byteCount + call.key.byteCount,
                    on: &shard)
        else { throw .outOfMemory }
        var before: MergeState?
        if write == .increment || write == .expiry {
            before = table.state(of: call.key, on: &shard) ?? table.stateOfUnknownKey(on: &shard)
        }
        let (changes, start) = (shard.changes, reply.buffer.count)
        let isWhole = !effects.isInTransaction && !effects.isPartOfBlock
        if isWhole { effects.beginTransaction() }
        defer { if isWhole { effects.endTransaction() } }
        isExecuting = true
        Executor.execute(call, on: &shard, reply: &reply, effects: &effects)
        isExecuting = false
        // A DEL of a key that is missing here invalidates it elsewhere.
        let hasFailed = reply.buffer.count > start && reply.buffer.bytes.byte(at: start) == UInt8(ascii: "-")
        guard shard.changes != changes || (write == .removal && !hasFailed) else { return }
        for index in call.keyIndices where isWrittenHere(call, key: index, on: shard) {
            guard stamp(call, key: index, from: before, as: write, on: &shard, effects: &effects) else {
                throw .outOfMemory
            }
        }
    }

    /// Records what a command has made of a key.
    private func stamp(
        _ call: borrowing Call, key index: Int, from before: MergeState?, as write: MergedWrite,
        on shard: inout Shard,
        effects: inout EffectLog
    ) -> Bool {
        let (key, now) = (call.arguments[index], call.now.rawValue)
        let table = StampTable(of: key, in: call.database, at: call.now)
        var state = before ?? table.stamps(of: key, on: &shard) ?? MergeState()
        state.settleExpiry(at: now)
        lastTime = max(lastTime + 1, Stamp.time(atMillis: now), state.latest + 1)
        let stamp = Stamp(time: lastTime, writer: writer)
        if let id = shard.find(call, key: index, .peek) {
            let deadline = shard.expiry(of: id)?.rawValue
            var isRecorded = false
            if write == .expiry {
                state.expire(at: deadline, stamp: stamp)
                isRecorded = true
            } else if write == .increment, let sum = Decimal.parse(shard.value(of: id)),
                // Memcached's `incr` also counts on from texts such as 007, which increments cannot be added to.
                case let text = state.visible(at: now) ?? [],
                let old = text.isEmpty ? 0 : Decimal.parse(text.span.raw)
            {
                // An evicted key's deadline went with it.
                if state.deadline != deadline { state.expire(at: deadline, stamp: stamp) }
                isRecorded = state.add(sum &- old, at: stamp)
            }
            if !isRecorded { state.set([], tag: shard.tag(of: id).rawValue, deadline: deadline, at: stamp) }
        } else {
            state.set(nil, at: stamp)
        }
        stampCount += 1
        effects.noteRemovals(of: &shard, at: call.now)
        let bytes = state.encoded(withValue: false, isLocal: true)
        return put(key, bytes.bytes, in: table, on: &shard, effects: &effects)
    }

    private func put(
        _ key: RawSpan, _ state: RawSpan, in table: StampTable, on shard: inout Shard,
        effects: inout EffectLog
    ) -> Bool {
        let before = shard.usedBytes
        defer { grownBytes += max(0, shard.usedBytes - before) }
        return table.put(key, state, on: &shard, effects: &effects)
    }

    /// REGION.MERGE key state. Replies 1 if the write lost to a later one that its region had not seen, else 0.
    private func merge(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    )
        throws(CommandError)
    {
        guard prefixes.contains(call.key), var incoming = MergeState(call.arguments[2]) else {
            throw .message("ERR not the state of a merged key")
        }
        let now = call.now.rawValue
        guard incoming.latest <= Stamp.time(atMillis: now + skewMillisMax) else {
            throw .message("ERR the write's stamp is too far ahead of the receiving node's clock")
        }
        let table = StampTable(of: call.key, in: call.database, at: call.now)
        let known = table.state(of: call.key, on: &shard)
        if known == nil, case let floor = table.floors(on: &shard).all, floor > 0,
            incoming.stamp.time <= floor
        {
            incoming.contributions.removeAll { $0.created.time <= floor }
            guard incoming.value == nil, !incoming.contributions.isEmpty else { return reply.integer(0) }
        }
        var state = known ?? incoming
        state.merge(incoming)
        reply.integer(state.stamp > incoming.stamp ? 1 : 0)
        guard state != known else { return }
        guard
            table.hasRoom(
                forBytes: call.arguments[call.arguments.count - 1].byteCount + call.key.byteCount, on: &shard)
        else { throw .outOfMemory }

        let isWhole = !effects.isInTransaction && !effects.isPartOfBlock
        if isWhole { effects.beginTransaction() }
        defer { if isWhole { effects.endTransaction() } }
        if let value = state.visible(at: now) {
            let expiry = state.deadline.map { ExpiryChange.at(UnixMillis(rawValue: $0)) } ?? .clear
            try shard.store(
                value.span.raw, .natural(for: value.span.raw), expiry, tag: ItemTag(rawValue: state.tag),
                for: call)
            shard.notify("set", .string, call)
        } else if let id = shard.write(call) {
            shard.remove(id, in: call.database)
            shard.notify("del", .generic, call)
        }
        effects.noteRemovals(of: &shard, at: call.now)
        effects.note(KeyWrite.remove(1, in: call.database), of: call, on: &shard)
        stampCount += 1
        let bytes = state.encoded(withValue: false)
        guard put(call.key, bytes.bytes, in: table, on: &shard, effects: &effects) else { throw .outOfMemory }
    }

    /// REGION.APPLY key [CREATE] command ...: repeats a change of the active region. Unless that has created the key, the key must be
    /// here to be changed. It may have been evicted or have expired, and a fragment of a hash would be a wrong answer.
    private func apply(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    )
        throws(CommandError)
    {
        let creates = call.arguments[2].spells("create")
        let arguments = Arguments(
            bytes: call.arguments.bytes,
            ranges: call.arguments.ranges.extracting((creates ? 3 : 2)..<call.arguments.count))
        var answer = ReplyWriter()
        try KeyReceiver.repeatWrite(
            arguments, on: call.key, call, creates: creates, on: &shard, answer: &answer, effects: &effects)
        if answer.buffer.bytes.byte(at: 0) == UInt8(ascii: "-") {
            reply.raw(answer.buffer.bytes)
        } else {
            reply.ok()
        }
    }

    /// What the two commands do on a node outside any region.
    static func refuse(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        throw .message("ERR only a region link may send this command")
    }
}
