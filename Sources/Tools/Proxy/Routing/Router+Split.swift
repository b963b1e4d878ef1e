import Commands
import Reactor
import Wire

// Commands such as MGET and DEL, whose keys may lie anywhere. A write becomes one command for each slot.
//
// A Coronet node takes a read of all its slots from a proxy, so a read becomes one command for each endpoint. Any other node says
// CROSSSLOT, and so does one that is handing over a slot of the read. That command is then split by slot.
extension Router {
    /// A larger read would keep a node's other clients waiting.
    private static let spanningKeysMax = 1024

    /// The short way for a read whose keys have one endpoint. Returns false, having changed nothing, for any other.
    func routeToOneNode(_ arguments: Arguments, _ id: CommandID, of client: Client) -> Bool {
        guard arguments.count > 2, maySpanSlots(arguments) else { return false }
        let first = Slot.of(key: arguments[1])
        guard let owner = endpoint(forReadOf: first) else { return false }
        var spansSlots = false
        for index in 2..<arguments.count {
            let slot = Slot.of(key: arguments[index])
            guard map.owner(of: slot) == owner else { return false }
            if slot != first { spansSlots = true }
        }
        guard arguments.count - 1 <= Access.keysMax else {
            let access = CollectionOfOne(Access(key: nil, isWrite: false, slot: spansSlots ? nil : first))
            guard !spansSlots || client.admits(access[0]) else { return false }
            return forward(arguments, id, to: first, touching: access, spansSlots: spansSlots, of: client)
        }
        var accesses: [Access] = []
        accesses.reserveCapacity(arguments.count - 1)
        for index in 1..<arguments.count {
            accesses.append(access(to: arguments[index], isWrite: false, by: client))
        }
        return forward(arguments, id, to: first, touching: accesses, spansSlots: spansSlots, of: client)
    }

    private func maySpanSlots(_ arguments: Arguments) -> Bool {
        arguments.count - 1 <= Self.spanningKeysMax && Self.isSmall(arguments)
    }

    /// Nil if the slot needs a command of its own.
    @inline(__always)
    private func endpoint(forReadOf slot: Slot) -> Int? {
        map.owner(of: slot).flatMap { $0 < splitsBySlotUntil.count && now < splitsBySlotUntil[$0] ? nil : $0 }
    }

    func split(
        _ arguments: Arguments, _ spec: CommandSpec, _ slots: [Slot], _ merge: Merge, _ accesses: [Access],
        of client: Client
    ) -> Bool {
        let overhead =
            slots.count * MemoryUse.splitKeyBytes + min(slots.count, Slot.count) * Client.partOverheadBytes
        guard overhead <= memory.share else { return refuse(client, Self.tooManyKeys) }
        let isRead = !accesses[0].isWrite
        let maySpan = isRead && client.tracking == nil && maySpanSlots(arguments)
        guard
            let pieces = CommandPieces(
                arguments, spec, slots, merge, endpoint: { maySpan ? endpoint(forReadOf: $0) : nil })
        else { return refuse(client, "ERR wrong number of arguments for '\(spec.name)' command") }
        let parts = makeParts(pieces, of: arguments, for: client)
        for part in parts {
            (part.state.isRepeatable, part.state.prefersReplica) = (isRead, isRead && client.mayUseReplica)
            if isRead, misses != nil { part.state.fallback = fallback(for: spec.id, of: client) }
        }
        let whole = makeWhole(of: parts, pieces.merge, for: client)
        if spec.id == .mget { prepareMultiRead(whole, .mget, arguments, firstSlot: slots[0], of: client) }
        submit(whole, accesses, bytes: Self.byteCount(of: parts), of: client)
        return true
    }

    private func makeParts(_ pieces: CommandPieces, of arguments: Arguments, for client: Client) -> [Request]
    {
        var parts: [Request] = []
        for piece in pieces.all {
            let part = makeRequest(for: client)
            (part.state.slot, part.state.spansSlots) = (piece.slot, piece.spansSlots)
            pieces.write(piece, of: arguments, into: &part.command)
            parts.append(part)
        }
        return parts
    }

    /// Takes over a read of several slots if its node has refused it for that, or for the size of the whole reply.
    func splitsBySlot(_ read: Request, after error: String) -> Bool {
        guard error.hasPrefix("CROSSSLOT") || error == Self.replyTooLarge, let client = read.client,
            !client.isClosed
        else { return false }
        if let owner = map.owner(of: read.state.slot) {
            while splitsBySlotUntil.count <= owner { splitsBySlotUntil.append(.past) }
            splitsBySlotUntil[owner] = now.advanced(byMillis: 1000)
        }
        var (parts, merge) = ([Request](), ReplyMerge.first)
        read.command.forEachCommand { arguments, spec in
            guard case .eachKey(let kind) = spec.route,
                let pieces = CommandPieces(arguments, spec, slots(arguments, spec), kind)
            else { preconditionFailure("only a read of each key spans slots") }
            (parts, merge) = (makeParts(pieces, of: arguments, for: client), pieces.merge)
        }
        let whole = read.details.parent.take() ?? read
        for part in parts {
            let slot = part.state.slot
            (part.state, part.details.parent) = (read.state, whole)
            (part.state.slot, part.state.spansSlots, part.state.isStale, part.state.retries) = (
                slot, false, false, 0
            )
        }
        if let place = whole.details.parts.firstIndex(where: { $0 === read }), whole !== read {
            whole.details.merge.replace(part: place, byPartsOf: merge, count: parts.count)
            whole.details.parts.replaceSubrange(place...place, with: parts)
            whole.details.partsLeft += parts.count - 1
        } else {
            (whole.details.parts, whole.details.merge, whole.details.partsLeft) = (parts, merge, parts.count)
        }
        memory.growth += parts.count * Client.partOverheadBytes
        // Later reads of its client may overtake it.
        whole.state.retries += 1
        parts.forEach(dispatch)
        return true
    }
}

extension ReplyMerge {
    /// `count` parts, which `inner` would merge, take the place of one.
    fileprivate mutating func replace(part place: Int, byPartsOf inner: ReplyMerge, count: Int) {
        guard case .gather(let outer) = self, case .gather(let innerParts) = inner else { return }
        var rest = innerParts[...]
        self = .gather(
            outer.map { $0 < place ? $0 : $0 > place ? $0 + count - 1 : place + rest.removeFirst() })
    }
}
