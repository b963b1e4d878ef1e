import Keyspace
import Wire

extension KeyWrite {
    /// A write that is more than a string or a removal.
    enum Action: Sendable {
        case replace(@Sendable (borrowing Call, inout Shard) throws(CommandError) -> Void)
        case command(CommandID, name: StaticString, argument: [UInt8]?)
    }

    /// Whether it needs no memory, so that it can wait until the others have found theirs.
    package var frees: Bool { if case .remove = change { true } else { false } }

    /// Changes a key as `body` does, which throws only for lack of memory. The journal gets the key's new value.
    static func replacing(
        _ keyIndex: Int, of call: borrowing Call,
        _ body: @escaping @Sendable (borrowing Call, inout Shard) throws(CommandError) -> Void
    ) -> KeyWrite {
        var write = KeyWrite(keyIndex: keyIndex, database: call.database, change: .store([], .raw, .keep))
        write.action = .replace(body)
        return write
    }

    /// Runs an ordinary command whose only key is its first argument; the journal and notifications get that command.
    static func running(
        _ command: CommandID, _ name: StaticString, key keyIndex: Int, _ argument: [UInt8]? = nil,
        of call: borrowing Call, frees: Bool = false
    ) -> KeyWrite {
        var write = KeyWrite(
            keyIndex: keyIndex, database: call.database, change: frees ? .remove : .store([], .raw, .keep))
        write.action = .command(command, name: name, argument: argument)
        return write
    }
}

extension MultiKey {
    /// Makes one change and journals it. False if there is no room; then nothing has changed.
    package static func apply(
        _ write: KeyWrite, of call: borrowing Call, on shard: inout Shard, effects: inout EffectLog
    ) -> Bool {
        let changes = shard.changes
        switch write.action {
        case .command(let command, let name, let argument):
            return run(
                command, name, key: call.arguments[write.keyIndex], argument, call, on: &shard,
                effects: &effects)
        case .replace(let body):
            shard.noteType(before: write, of: call)
            do throws(CommandError) { try body(call, &shard) } catch { return false }
            guard shard.changes != changes else { return true }
        case nil: guard apply(write, of: call, on: &shard) else { return false }
        }
        shard.wakeWaiters(of: call)
        if effects.isOn {
            effects.noteRemovals(of: &shard, at: call.now)
            effects.note(write, of: call, on: &shard)
        }
        return true
    }

    private static func run(
        _ command: CommandID, _ name: StaticString, key: RawSpan, _ argument: [UInt8]?,
        _ call: borrowing Call,
        on shard: inout Shard, effects: inout EffectLog
    ) -> Bool {
        let last = argument ?? []
        var bytes = ByteBuffer(capacity: name.utf8CodeUnitCount + key.byteCount + last.count)
        bytes.append(name)
        bytes.append(key)
        bytes.append(last.span.raw)
        let (nameEnd, keyEnd) = (
            UInt32(name.utf8CodeUnitCount), UInt32(name.utf8CodeUnitCount + key.byteCount)
        )
        let ranges: [3 of ArgumentRange] = [
            ArgumentRange(offset: 0, length: nameEnd),
            ArgumentRange(offset: nameEnd, length: keyEnd - nameEnd),
            ArgumentRange(offset: keyEnd, length: UInt32(last.count)),
        ]
        let arguments = Arguments(
            bytes: bytes.bytes, ranges: ranges.span.extracting(first: argument == nil ? 2 : 3))
        let inner = Call(
            command, arguments, hash: shard.hash(arguments[1]), database: call.database, now: call.now,
            flags: call.flags, stringLengthMax: call.stringLengthMax, databaseCount: call.databaseCount)
        var reply = ReplyWriter()
        if effects.isOn {
            Executor.execute(inner, on: &shard, reply: &reply, effects: &effects)
        } else {
            Executor.execute(inner, on: &shard, reply: &reply)
        }
        return reply.buffer.bytes.byte(at: 0) != UInt8(ascii: "-")
    }
}

extension Shard {
    /// Looks up any argument of a call as a key.
    mutating func find(_ call: borrowing Call, key index: Int, _ mode: LookupMode) -> EntryID? {
        let key = call.arguments[index]
        return find(key, hash(key), in: call.database, at: call.now, mode)
    }
}
