import Keyspace
import Wire

// Commands that take something from one key to another: the source is read, the destination is written, which may fail, and only then
// is the source changed.
extension RelayVisit {
    /// LMOVE, RPOPLPUSH and their blocking forms.
    mutating func moveElement(
        _ member: inout RelayMember, _ call: borrowing Call, _ element: RawSpan, on shard: inout Shard,
        effects: inout EffectLog
    ) throws(CommandError) -> Step {
        switch member.stage {
        case .start:
            let rank = Int(member.rank)
            let end: End = member.takesFromFront ? .front : .back
            guard rank == 0 || (try? ListMove(call, version: reply.version))?.from == end else {
                return .wait
            }
            let move = try ListMove(call, version: reply.version)
            let list = try shard.writeCollection(.list, call)
            guard rank < list.count else {
                guard rank == 0 else { return .wait }
                move.replyEmpty(call, &reply)
                return .done
            }
            let view = shard.view(of: list)
            leaving.append(view[move.from == .front ? rank : list.count - 1 - rank].key)
            (member.stage, member.takesFromFront) = (.crossed, move.from == .front)
            return .travel
        case .crossed:
            let isFront = try ListMove(call, version: reply.version).to == .front
            let isPushed = execute(
                isFront ? .lpush : .rpush, isFront ? "LPUSH" : "RPUSH", key: 2, element, of: call, on: &shard,
                effects: &effects)
            guard isPushed else { return .failed }
            reply.bulk(element)
            (member.stage, member.isHalfWritten) = (.returned, true)
            return .leave
        case .returned:
            let isFront = member.takesFromFront
            _ = execute(
                isFront ? .lpop : .rpop, isFront ? "LPOP" : "RPOP", key: 1, nil, of: call, on: &shard,
                effects: &effects)
            return .done
        }
    }

    /// SMOVE source destination member
    mutating func moveMember(
        _ member: inout RelayMember, _ call: borrowing Call, on shard: inout Shard, effects: inout EffectLog
    ) throws(CommandError) -> Step {
        let name = call.arguments[3]
        switch member.stage {
        case .start:
            let set = try shard.writeCollection(.set, call)
            guard set.exists else {
                guard member.rank == 0 else { return .wait }
                reply.integer(0)
                return .done
            }
            (member.stage, member.isFound) = (.crossed, shard.view(of: set).contains(name))
            return .travel
        case .crossed where member.isFound:
            guard execute(.sadd, "SADD", key: 2, name, of: call, on: &shard, effects: &effects) else {
                return .failed
            }
            reply.integer(1)
            (member.stage, member.isHalfWritten) = (.returned, true)
            return .leave
        case .crossed:
            _ = try shard.writeCollection(.set, call, key: 2)
            reply.integer(0)
            return .done
        case .returned:
            _ = execute(.srem, "SREM", key: 1, name, of: call, on: &shard, effects: &effects)
            return .done
        }
    }

    /// COPY, RENAME and RENAMENX.
    mutating func transfer(
        _ member: inout RelayMember, _ call: borrowing Call, _ keys: Span<KeyUse>, _ parcel: RawSpan,
        on shard: inout Shard, effects: inout EffectLog
    ) throws(CommandError) -> Step {
        let isCopy = call.command == .copy
        guard member.stage != .returned else {
            let changes = shard.changes
            _ = MultiKey.apply(.remove(1, in: call.database), of: call, on: &shard, effects: &effects)
            // A RENAME counts as one change, and the destination has counted it already.
            if shard.changes != changes { shard.joinChanges() }
            movedBytes.removed += member.movedBytes
            return .done
        }
        let options = isCopy ? try CopyOptions(call) : nil
        let database = options?.database ?? call.database
        if member.stage == .start {
            guard let id = shard.find(keys[0], of: call, isCopy ? call.reading : call.writing) else {
                guard isCopy else { throw .noSuchKey }
                reply.integer(0)
                return .done
            }
            load(id, for: &member, call, to: database, on: &shard)
            member.stage = .crossed
            return isCopy ? .leave : .travel
        }
        let replaces = options?.replaces ?? (call.command == .rename)
        guard replaces || shard.find(keys[1], of: call, in: database, call.writing) == nil else {
            if parcel.isEmpty { writes[Int(member.carried)] = nil }
            reply.integer(0)
            return .done
        }
        let before = shard.usedBytes
        let move = isCopy ? nil : GroupMove(from: call.arguments[1], to: call.arguments[2], on: shard)
        if parcel.isEmpty {
            try applyCarried(of: member, call, on: &shard, effects: &effects)
        } else {
            try Self.store(parcel, as: keys[1], in: database, call, on: &shard, effects: &effects)
        }
        if call.command == .rename { reply.ok() } else { reply.integer(1) }
        guard !isCopy else { return .done }
        (member.stage, member.isHalfWritten) = (.returned, true)
        member.movedBytes = max(0, shard.usedBytes - before)
        movedBytes.stored += member.movedBytes
        if let move = move?.measured(on: shard) { groupMoves.append(move) }
        return .leave
    }

    /// Copies a value for the other side. RENAME keeps the source's access frequency, and whether OBJECT REFCOUNT reports it as a shared
    /// integer. COPY's destination gets the frequency of a new key, and is never reported as shared.
    private mutating func load(
        _ id: EntryID, for member: inout RelayMember, _ call: borrowing Call, to database: DatabaseIndex,
        on shard: inout Shard
    ) {
        let isCopy = call.command == .copy
        let frequency = isCopy ? Shard.frequencyOfNew : UInt8(clamping: shard.frequency(of: id, at: call.now))
        let isOwn = isCopy || shard.isOwn(id)
        guard shard.flatBytes(of: id).isEmpty else {
            leaving.append(word: UInt64(frequency) | (isOwn ? 256 : 0), length: 8)
            return leaving.append(shard.flatBytes(of: id))
        }
        var write = shard.image(call, 1, in: call.database, .peek, withValue: true).stored(
            at: 2, in: database)
        (write.frequency, write.makesOwn) = (frequency, isOwn)
        carry(write, for: &member)
    }

    /// Stores what `load` has put into a parcel, as `MultiKey.apply` would.
    private static func store(
        _ parcel: RawSpan, as key: KeyUse, in database: DatabaseIndex, _ call: borrowing Call,
        on shard: inout Shard, effects: inout EffectLog
    ) throws(CommandError) {
        shard.noteType(ofKey: key.index, in: database, of: call)
        guard
            let id = shard.store(
                flat: parcel.from(8), call.arguments[key.index], key.hash, in: database, at: call.now,
                touching: call.touches)
        else { throw .outOfMemory }
        shard.setFrequency(of: id, parcel.byte(at: 0), at: call.now)
        if parcel.byte(at: 1) != 0 { shard.makeOwn(id) }
        let event: StaticString = call.command == .copy ? "copy_to" : "rename_to"
        shard.notify(event, .generic, key: call.arguments[key.index], in: database.number)
        shard.conclude(key, in: database, of: call, effects: &effects)
    }
}
