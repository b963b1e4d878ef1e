import Keyspace
import Wire

/// The code of a data command. It writes exactly one reply, or throws.
struct CommandBody: Sendable {
    typealias Run = @Sendable (borrowing Call, inout Shard, inout ReplyWriter) throws(CommandError) -> Void
    typealias RunAndRecord =
        @Sendable (borrowing Call, inout Shard, inout ReplyWriter, inout Records) throws(CommandError) -> Void
    typealias RunCommands =
        @Sendable (borrowing Call, inout Shard, inout ReplyWriter, inout EffectLog) throws(CommandError) ->
        Void

    /// On one shard; a command has one of the two, or else `spanning` runs there too.
    var run: Run?
    var runAndRecord: RunAndRecord?
    var runCommands: RunCommands?
    /// With keys on several shards.
    var spanning: (any SpanningCommand.Type)?
    /// Which requests of a blocking command may block; nil: all.
    var blocks: (@Sendable (borrowing Arguments) -> Bool)?

    /// Indexed by `CommandID.rawValue`.
    static let all: [CommandBody?] = CommandID.allCases.map(of)
    /// The same for the most common form, which is called with one read of the table.
    static let plain: [Run?] = all.map { $0?.run }

    /// Runs a call while the journal is off.
    @inline(never)
    static func execute(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let changes = shard.changes
        defer { if shard.changes != changes { shard.wakeWaiters(of: call) } }
        if let run = plain[Int(call.command.rawValue)] { return try run(call, &shard, &reply) }
        var effects = EffectLog()
        try execute(call, on: &shard, reply: &reply, into: &effects)
    }

    /// Runs a call and journals what it has changed, also if it fails halfway.
    @inline(never)
    static func execute(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) {
        let (changes, place) = (shard.changes, reply.place())
        let recorded = effects.recordCount
        var hasFailed = false
        do throws(CommandError) {
            if let run = plain[Int(call.command.rawValue)] {
                try run(call, &shard, &reply)
            } else {
                try execute(call, on: &shard, reply: &reply, into: &effects)
            }
        } catch {
            reply.discard(from: place)
            error.write(for: call, reply: &reply)
            hasFailed = true
        }
        guard shard.changes != changes else { return }
        shard.wakeWaiters(of: call)
        if shard.eventClasses.rawValue != 0 { shard.notifyWrite(call) }
        guard effects.recordCount == recorded else { return }
        effects.noteRemovals(of: &shard, at: call.now)
        guard hasFailed else { return effects.note(call, on: &shard) }
        for index in call.keyIndices {
            effects.note(KeyWrite.remove(index, in: call.database), of: call, on: &shard)
        }
    }

    private static func execute(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, into effects: inout EffectLog
    ) throws(CommandError) {
        guard let body = all[Int(call.command.rawValue)] else {
            preconditionFailure("A command that runs on a shard has a line in CommandBody+List.swift.")
        }
        if let run = body.runAndRecord {
            var records = effects.isOn ? effects.beginRecords() : Records()
            defer { if records.isOn { effects.endRecords(&records, of: call, on: &shard) } }
            return try run(call, &shard, &reply, &records)
        }
        if let run = body.runCommands { return try run(call, &shard, &reply, &effects) }
        let isSplit = effects.recordsPerKey && call.command == .smove || call.hasNewerOptions
        guard effects.isOn, isSplit || CommandTable.profile(of: call.command).propagation != .verbatim else {
            var unread = EffectLog()
            return try Plan.run(call, on: &shard, reply: &reply, effects: &unread)
        }
        let isWhole = !effects.isInTransaction && !effects.isPartOfBlock
        if isWhole { effects.beginTransaction() }
        defer { if isWhole { effects.endTransaction() } }
        try Plan.run(call, on: &shard, reply: &reply, effects: &effects)
    }
}
