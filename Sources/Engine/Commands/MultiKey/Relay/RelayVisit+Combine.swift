import Bounds
import Keyspace
import Wire

// Commands that combine sources. One side copies its sources if they are small, and the other does what a single shard would.
// Large sources go through the command's phases (`Plan`).
extension RelayVisit {
    /// Reads the copies of a member's sources, in the order of its arguments. Each is a word that says what follows, and the bytes.
    private struct Copies {
        static var missing: UInt64 { .max }
        static var wrongKind: UInt64 { .max - 1 }

        private(set) var offset = 0

        /// Where the next copy lies; nil for a missing key.
        mutating func next(in parcel: RawSpan, else error: CommandError = .wrongKind) throws(CommandError)
            -> Range<Int>?
        {
            let word = parcel.word(at: offset)
            offset += 8
            guard word != Self.wrongKind else { throw error }
            guard word != Self.missing else { return nil }
            defer { offset += (Int(word) + 7) & ~7 }
            return offset..<offset + Int(word)
        }
    }

    /// What one member may copy in a visit.
    private static var copiedBytesMax: Int { Bound.varied(128 << 10, atLeast: 16) }

    private mutating func appendCopy(_ bytes: RawSpan) {
        leaving.append(word: UInt64(bytes.byteCount), length: 8)
        leaving.append(bytes)
        alignLeaving()
    }

    // MARK: Strings

    /// BITOP, LCS, PFCOUNT and PFMERGE.
    mutating func joinStrings(
        _ member: inout RelayMember, _ call: borrowing Call, _ keys: Span<KeyUse>, _ parcel: RawSpan,
        on shard: inout Shard, effects: inout EffectLog
    ) throws(CommandError) -> Step {
        let sources = keys.extracting((call.command == .bitop ? 1 : 0)..<keys.count)
        guard member.stage == .start else {
            switch call.command {
            case .bitop: try joinBits(call, sources, parcel, on: &shard, effects: &effects)
            case .lcs: try compareStrings(call, sources, parcel, on: &shard)
            default: try uniteSketches(call, sources, parcel, on: &shard, effects: &effects)
            }
            return .done
        }
        var (bytes, fits) = (0, true)
        if call.command == .bitop { fits = try BitVerb(of: call) != .one && sources.count <= 2 }
        for index in sources.indices where sources[index].side == side {
            guard let id = shard.find(sources[index], of: call, .peek), shard.kind(of: id) == .string else {
                continue
            }
            bytes += shard.value(of: id).byteCount
        }
        guard fits, bytes <= Self.copiedBytesMax else {
            return try runPhases(&member, call, keys, on: &shard, effects: &effects)
        }
        for index in sources.indices where sources[index].side == side {
            let id = shard.find(sources[index], of: call, call.reading)
            if let id, shard.kind(of: id) == .string {
                appendCopy(shard.value(of: id))
            } else {
                leaving.append(word: id == nil ? Copies.missing : Copies.wrongKind, length: 8)
            }
        }
        member.stage = .crossed
        return .leave
    }

    /// A source string on the side that combines them.
    private enum Source {
        case missing
        case here(EntryID)
        case copied(Range<Int>)

        @_lifetime(copy parcel, borrow shard)
        func bytes(in parcel: RawSpan, on shard: borrowing Shard) -> RawSpan {
            switch self {
            case .missing: return RawSpan()
            case .here(let id): return shard.value(of: id)
            case .copied(let range): return parcel.extracting(range)
            }
        }
    }

    private func source(
        _ key: KeyUse, of call: borrowing Call, _ copies: inout Copies, in parcel: RawSpan,
        on shard: inout Shard, else error: CommandError = .wrongKind
    ) throws(CommandError) -> Source {
        guard key.side == side else {
            return try copies.next(in: parcel, else: error).map { .copied($0) } ?? .missing
        }
        guard let id = shard.find(key, of: call, call.reading) else { return .missing }
        guard shard.kind(of: id) == .string else { throw error }
        return .here(id)
    }

    /// Of one source or two, of which at most one is here.
    private mutating func joinBits(
        _ call: borrowing Call, _ sources: Span<KeyUse>, _ parcel: RawSpan, on shard: inout Shard,
        effects: inout EffectLog
    ) throws(CommandError) {
        let verb = try BitVerb(of: call)
        var copies = Copies()
        let first = try source(sources[0], of: call, &copies, in: parcel, on: &shard)
        let second =
            sources.count > 1 ? try source(sources[1], of: call, &copies, in: parcel, on: &shard) : nil
        let bits = Self.join(verb, first, second, parcel, on: shard)
        let write = MultiKey.write(ofBits: bits, call)
        guard MultiKey.apply(write, of: call, on: &shard, effects: &effects) else { throw .outOfMemory }
        reply.integer(bits.count)
    }

    private static func join(
        _ verb: BitVerb, _ first: Source, _ second: Source?, _ parcel: RawSpan, on shard: borrowing Shard
    ) -> [UInt8] {
        let other = second ?? .missing
        let (left, right) = (first.bytes(in: parcel, on: shard), other.bytes(in: parcel, on: shard))
        var joined = JoinedBits(verb, length: max(left.byteCount, right.byteCount))
        if second == nil {
            joined.add(left)
        } else if verb == .diff1 {
            joined.begin(right, left)
        } else {
            joined.begin(left, right)
        }
        return joined.bytes
    }

    private mutating func compareStrings(
        _ call: borrowing Call, _ sources: Span<KeyUse>, _ parcel: RawSpan, on shard: inout Shard
    ) throws(CommandError) {
        var (copies, images) = (Copies(), [KeyImage]())
        images.reserveCapacity(2)
        for index in sources.indices {
            let found = try source(sources[index], of: call, &copies, in: parcel, on: &shard, else: .lcsKinds)
            images.append(KeyImage(kind: .string, bytes: found.bytes(in: parcel, on: shard).copied()))
        }
        _ = try MultiKey.lcs(call, images, reply: &reply)
    }

    private mutating func uniteSketches(
        _ call: borrowing Call, _ sources: Span<KeyUse>, _ parcel: RawSpan, on shard: inout Shard,
        effects: inout EffectLog
    ) throws(CommandError) {
        var (copies, union) = (Copies(), HyperLogLog())
        for index in sources.indices {
            let found = try source(sources[index], of: call, &copies, in: parcel, on: &shard)
            if case .missing = found { continue }
            try union.merge(found.bytes(in: parcel, on: shard))
        }
        guard call.command == .pfmerge else { return reply.integer(union.count) }
        shard.noteType(ofKey: 1, in: call.database, of: call)
        try union.store(call, on: &shard)
        shard.conclude(sources[0], in: call.database, of: call, effects: &effects)
        reply.ok()
    }

    // MARK: Sets and sorted sets

    /// Intersections, unions and differences. The first side copies its sources for the second. If they are too large, the second side
    /// copies its own for the first. If those are too large as well, the command runs in phases.
    mutating func combineSets(
        _ member: inout RelayMember, _ call: borrowing Call, _ keys: Span<KeyUse>, _ parcel: RawSpan,
        on shard: inout Shard, effects: inout EffectLog
    ) throws(CommandError) -> Step {
        let stage = member.stage
        let request = try AlgebraRequest(call)
        let sources = keys.extracting(keys.count - request.sources.count..<keys.count)
        var areAllHere = true
        for index in sources.indices where sources[index].side != side { areAllHere = false }
        if stage == .start && !areAllHere || stage == .crossed && member.hasLargeSources {
            if try copySets(request, sources, call, on: &shard) {
                member.stage = stage == .start ? .crossed : .returned
                return stage == .start || !keys[0].isWritten ? .leave : .travel
            }
            if stage == .start {
                try copyCandidates(request, sources, call, on: &shard)
                (member.stage, member.hasLargeSources) = (.crossed, true)
                return .travel
            }
            if try reachesLimit(request, sources, call, candidates: parcel, on: &shard) { return .done }
            let plan = Plan(SetAlgebra(request, hasLookedUp: true))
            return try runPhases(&member, call, keys, plan, on: &shard, effects: &effects)
        }
        // A key counts as one hit or miss.
        let (mode, side) = (stage == .returned ? .peek : call.reading, side)
        var copies = Copies()
        let writes = try SetAlgebra.combine(request, call, on: &shard, reply: &reply) {
            index, shard throws(CommandError) in
            guard sources[index - request.sources.lowerBound].side == side else {
                return CollectionRef(flat: parcel.extracting(try copies.next(in: parcel) ?? 0..<0))
            }
            return try request.open(call, key: index, on: &shard, mode)
        }
        return try finish(&member, with: writes, call, keys, on: &shard, effects: &effects)
    }

    /// Looks up this side's sources, and copies them. False if they are too large.
    private mutating func copySets(
        _ request: AlgebraRequest, _ sources: Span<KeyUse>, _ call: borrowing Call, on shard: inout Shard
    ) throws(CommandError) -> Bool {
        let start = leaving.count
        var fits = true
        for index in sources.indices where sources[index].side == side {
            let set = try request.open(call, key: sources[index].index, on: &shard, call.reading)
            let bytes = shard.flatBytes(of: set)
            fits = fits && (!set.exists || !bytes.isEmpty) && leaving.count - start <= Self.copiedBytesMax
            if fits { appendCopy(bytes) }
        }
        if !fits { leaving.truncate(to: start) }
        return fits
    }

    /// For SINTERCARD and ZINTERCARD of two large keys with a small LIMIT: copies a few members of the one that is here.
    private mutating func copyCandidates(
        _ request: AlgebraRequest, _ sources: Span<KeyUse>, _ call: borrowing Call, on shard: inout Shard
    ) throws(CommandError) {
        guard sources.count == 2, request.limit <= Bound.varied(64, atLeast: 1), request.optionError == nil
        else { return }
        let set = try request.open(call, key: sources[0].index, on: &shard, .peek)
        let ranks = request.ranks(ofBatch: 0..<min(set.count, 4 * request.limit + 4), count: set.count)
        let end = leaving.count + Self.copiedBytesMax
        shard.view(of: set).forEach(in: ranks, reversed: true) { element in
            guard leaving.count + element.key.byteCount <= end else { return false }
            appendCopy(element.key)
            return true
        }
    }

    /// Replies if the other key has enough of those members.
    private mutating func reachesLimit(
        _ request: AlgebraRequest, _ sources: Span<KeyUse>, _ call: borrowing Call, candidates: RawSpan,
        on shard: inout Shard
    ) throws(CommandError) -> Bool {
        guard !candidates.isEmpty else { return false }
        let set = try request.open(call, key: sources[1].index, on: &shard, .peek)
        let view = shard.view(of: set)
        var (copies, found) = (Copies(), 0)
        while found < request.limit, copies.offset < candidates.byteCount,
            let name = try copies.next(in: candidates)
        {
            if view.contains(candidates.extracting(name)) { found += 1 }
        }
        if found == request.limit { reply.integer(found) }
        return found == request.limit
    }

    // MARK: Others

    /// ZRANGESTORE, GEOSEARCHSTORE and the commands with STORE: the source's side makes the result.
    mutating func storeFromSource(
        _ member: inout RelayMember, _ call: borrowing Call, _ keys: Span<KeyUse>, on shard: inout Shard,
        effects: inout EffectLog
    ) throws(CommandError) -> Step {
        let writes = try Plan.spanningType(of: call).runOnOneShard(
            call, on: &shard, reply: &reply, effects: &effects)
        return try finish(&member, with: writes, call, keys, on: &shard, effects: &effects)
    }

    /// A member between the phases of its `Plan`.
    final class Phases {
        fileprivate var plan: Plan
        /// What the other side has read in this phase.
        fileprivate var images: [(index: Int, image: KeyImage)]?

        fileprivate init(_ plan: Plan) { self.plan = plan }
    }

    /// Any command that writes one key at most. The side that reads second decides, and reads first in the next phase.
    /// - Parameter plan: for a member that has no `Phases` yet, in place of its command's usual one.
    mutating func runPhases(
        _ member: inout RelayMember, _ call: borrowing Call, _ keys: Span<KeyUse>, _ plan: Plan? = nil,
        on shard: inout Shard, effects: inout EffectLog
    ) throws(CommandError) -> Step {
        if member.carried < 0 {
            (member.kind, member.carried) = (.phases, Int32(phases.count))
            phases.append(nil)
        }
        let state = phases[Int(member.carried)].take() ?? Phases(plan ?? Plan(call, version: reply.version))
        var own: [Int] = []
        for index in keys.indices where keys[index].side == side { own.append(keys[index].index) }
        while true {
            let read = state.plan.read(call, keys: own, replyRoom: reply.room, on: &shard, effects: &effects)
            guard var images = state.images.take() else {
                (state.images, phases[Int(member.carried)]) = (read, state)
                return .travel
            }
            images += read
            images.sort { $0.index < $1.index }
            guard let writes = state.plan.decide(call, images.map(\.image), reply: &reply) else { continue }
            return try finish(&member, with: writes, call, keys, on: &shard, effects: &effects)
        }
    }

    /// Makes a member's write, if it has one, or takes it along to the side of its key.
    private mutating func finish(
        _ member: inout RelayMember, with writes: [KeyWrite], _ call: borrowing Call, _ keys: Span<KeyUse>,
        on shard: inout Shard, effects: inout EffectLog
    ) throws(CommandError) -> Step {
        guard !writes.isEmpty else { return .done }
        let key = keys[keys[0].isWritten ? 0 : keys.count - 1]
        precondition(writes.count == 1 && key.isWritten, "a command writes only its destination")
        guard key.side == side else {
            carry(writes[0], for: &member)
            member.kind = .store
            return .leave
        }
        guard MultiKey.apply(writes[0], of: call, on: &shard, effects: &effects) else { throw .outOfMemory }
        return .done
    }
}
