import Bounds
import Keyspace
import Wire

/// Keeps a client's replies within its limits, on whichever core builds them.
package protocol ReplyLimiter: AnyObject {
    /// Limits the reply that is written next.
    func begin(_ reply: inout ReplyWriter)
    /// Counts the reply written since `start`, or replaces it with an error if it did not fit.
    func end(_ reply: inout ReplyWriter, since start: Int, pinnedBytes: Int)
}

/// The buffers that the members of a `RelayBatch` use during a visit to one side, and the data that they carry to the other side. Small
/// values share one buffer, so most commands allocate nothing to cross cores.
struct RelayVisit: ~Copyable {
    /// What a member needs after a visit.
    enum Step {
        case done, failed
        /// It continues on the other side, and may come back to this one.
        case travel
        /// It continues on the other side, and needs the keys of this side no longer.
        case leave
        /// It has changed nothing, and starts again when the members ahead of it are done.
        case wait

        var isOver: Bool { self == .done || self == .failed }
    }

    var side: UInt8 = 0
    /// All replies. A member's later reply takes the place of its earlier one.
    var reply = ReplyWriter()
    var waits: [Wait] = []
    var limiters: [any ReplyLimiter] = []
    /// What the members copy for their next visit. Each one's share begins at a multiple of eight.
    var leaving = ByteBuffer()
    /// The writes that are too large for `leaving`.
    var writes: [KeyWrite?] = []
    var phases: [Phases?] = []
    var movedBytes = (stored: 0, removed: 0)
    /// Bound: one for each member.
    var groupMoves: [GroupMove] = []
    /// The arguments and the reply of `execute`.
    private var words = ByteBuffer()
    private var answer = ReplyWriter()

    mutating func reset() {
        reply.buffer.removeAll(keepingCapacity: reply.buffer.capacity <= RelayBatch.keptBytesMax)
        leaving.removeAll(keepingCapacity: leaving.capacity <= RelayBatch.keptBytesMax)
        words.removeAll(keepingCapacity: words.capacity <= Bound.varied(4096, atLeast: 1))
        answer.buffer.removeAll(keepingCapacity: answer.buffer.capacity <= Bound.varied(4096, atLeast: 1))
        if !limiters.isEmpty { limiters.removeAll(keepingCapacity: true) }
        if !waits.isEmpty { waits.removeAll(keepingCapacity: true) }
        if !writes.isEmpty { writes.removeAll(keepingCapacity: true) }
        if !phases.isEmpty { phases.removeAll(keepingCapacity: true) }
    }

    /// One visit of a member.
    /// - Parameter parcel: what its previous visit has added to `leaving`.
    mutating func run(
        _ member: inout RelayMember, _ call: borrowing Call, _ keys: Span<KeyUse>, _ parcel: RawSpan,
        on shard: inout Shard, effects: inout EffectLog
    ) -> Step {
        #if DEBUG
            // An SMOVE has its place on the source from its first visit on, since later ones that travel with it need not come back.
            if member.kind != .setMove || member.stage != .returned { shard.showWitness(call, way: .visit) }
        #endif
        reply.version = member.version
        let (start, place, first) = (reply.buffer.count, reply.place(), leaving.count)
        var step = Step.done
        let limiter = member.limiter < 0 ? nil : limiters[Int(member.limiter)]
        limiter?.begin(&reply)
        shard.observation.author = member.author
        do throws(CommandError) {
            switch member.kind {
            case .oneSide where effects.isOn:
                Executor.execute(call, on: &shard, reply: &reply, effects: &effects)
            case .oneSide: Executor.execute(call, on: &shard, reply: &reply)
            case .listMove: step = try moveElement(&member, call, parcel, on: &shard, effects: &effects)
            case .setMove: step = try moveMember(&member, call, on: &shard, effects: &effects)
            case .firstPop:
                step = try FirstPop.visit(&member, call, keys, &self, on: &shard, effects: &effects)
            case .transfer: step = try transfer(&member, call, keys, parcel, on: &shard, effects: &effects)
            case .pairs: step = try Msetex.visit(&member, call, keys, &self, on: &shard, effects: &effects)
            case .strings: step = try joinStrings(&member, call, keys, parcel, on: &shard, effects: &effects)
            case .algebra: step = try combineSets(&member, call, keys, parcel, on: &shard, effects: &effects)
            case .oneSource: step = try storeFromSource(&member, call, keys, on: &shard, effects: &effects)
            case .store: try applyCarried(of: member, call, on: &shard, effects: &effects)
            case .phases: step = try runPhases(&member, call, keys, on: &shard, effects: &effects)
            }
        } catch {
            reply.discard(from: place)
            error.write(for: call, reply: &reply)
            step = .failed
        }
        shard.observation.author = nil
        limiter?.end(&reply, since: start, pinnedBytes: 0)
        if reply.buffer.count > start { (member.reply, member.wait) = (start..<reply.buffer.count, -1) }
        if let wait = reply.takeWait() {
            (member.reply, member.wait) = (0..<0, Int32(waits.count))
            waits.append(wait)
        }
        member.parcel = first..<leaving.count
        alignLeaving()
        return step
    }

    /// Gives an error to a member that has changed nothing yet, instead of running it.
    mutating func refuse(_ member: inout RelayMember, with error: String) -> Step {
        let start = reply.buffer.count
        reply.error(error)
        member.reply = start..<reply.buffer.count
        return .failed
    }

    mutating func alignLeaving() { leaving.append(word: 0, length: -leaving.count & 7) }

    /// Runs an ordinary command on one key, with one more argument or none. The journal and notifications get that command.
    /// Returns false if it has failed, and then its error is the member's reply.
    mutating func execute(
        _ command: CommandID, _ name: StaticString, key: Int, _ argument: RawSpan?, of call: borrowing Call,
        on shard: inout Shard, effects: inout EffectLog
    ) -> Bool {
        var ranges = [3 of ArgumentRange](repeating: ArgumentRange(offset: 0, length: 0))
        var words = exchange(&self.words, with: ByteBuffer())
        defer { swap(&words, &self.words) }
        words.removeAll()
        words.append(name)
        ranges[0].length = UInt32(words.count)
        ranges[1] = ArgumentRange(offset: UInt32(words.count), length: call.arguments.ranges[key].length)
        words.append(call.arguments[key])
        var count = 2
        if let argument {
            ranges[2] = ArgumentRange(offset: UInt32(words.count), length: UInt32(argument.byteCount))
            words.append(argument)
            count = 3
        }
        let arguments = Arguments(bytes: words.bytes, ranges: ranges.span.extracting(0..<count))
        let inner = Call(
            command, arguments, hash: shard.hash(arguments[1]), database: call.database, now: call.now,
            flags: call.flags, stringLengthMax: call.stringLengthMax, databaseCount: call.databaseCount)
        answer.buffer.removeAll()
        if effects.isOn {
            Executor.execute(inner, on: &shard, reply: &answer, effects: &effects)
        } else {
            Executor.execute(inner, on: &shard, reply: &answer)
        }
        guard answer.buffer.bytes.byte(at: 0) == UInt8(ascii: "-") else { return true }
        reply.buffer.append(answer.buffer.bytes.copied())
        return false
    }

    /// Takes a write along to the other side.
    mutating func carry(_ write: consuming KeyWrite, for member: inout RelayMember) {
        member.carried = Int32(writes.count)
        writes.append(write)
    }

    /// Makes the write that the member has brought.
    mutating func applyCarried(
        of member: RelayMember, _ call: borrowing Call, on shard: inout Shard, effects: inout EffectLog
    ) throws(CommandError) {
        guard let write = writes[Int(member.carried)].take() else {
            preconditionFailure("a carried write is made once")
        }
        guard MultiKey.apply(write, of: call, on: &shard, effects: &effects) else { throw .outOfMemory }
    }
}

extension Shard {
    /// Follows the change of one of a call's keys: marks it for the clients that are blocked on it, and records its new value for the
    /// journal.
    mutating func conclude(
        _ key: KeyUse, in database: DatabaseIndex, of call: borrowing Call, effects: inout EffectLog
    ) {
        if !awaited.isEmpty { awaited.noteWrite(key.hash) }
        guard effects.isOn else { return }
        effects.noteRemovals(of: &self, at: call.now)
        effects.note(.remove(key.index, in: database), of: call, on: &self)
    }

    /// Looks up a key of a member.
    mutating func find(
        _ key: KeyUse, of call: borrowing Call, in database: DatabaseIndex? = nil, _ mode: LookupMode
    ) -> EntryID? {
        find(call.arguments[key.index], key.hash, in: database ?? call.database, at: call.now, mode)
    }
}
