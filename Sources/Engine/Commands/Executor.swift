import Keyspace
import Wire

/// Runs data commands on a shard. Called on the core that owns the shard.
package enum Executor {
    /// Runs a call whose number of arguments the table accepts, and writes exactly one reply.
    package static func execute(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) {
        shard.observe(call)
        let changes = shard.changes
        let place = reply.place()
        do throws(CommandError) {
            if try !dispatch(call, on: &shard, reply: &reply) {
                try CommandBody.execute(call, on: &shard, reply: &reply)
            }
            if shard.eventClasses.rawValue != 0, shard.changes != changes { shard.notifyWrite(call) }
        } catch {
            // What a command wrote before it failed is not part of the answer.
            reply.discard(from: place)
            error.write(for: call, reply: &reply)
        }
    }

    /// The same, and tells the log what has changed. Called while the log is on; a command that changed nothing, or
    /// failed, leaves nothing there.
    package static func execute(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) {
        if let writer = effects.regionWriter,
            writer.execute(call, on: &shard, reply: &reply, effects: &effects)
        {
            return
        }
        shard.observe(call)
        // Whoever repeats a write sees expired keys, so each one that it finds is removed, even during a pause.
        let (keepsExpired, profile) = (shard.keepsExpired, CommandTable.profile(of: call.command))
        if keepsExpired, profile.flags.contains(.write) { shard.keepsExpired = false }
        defer { shard.keepsExpired = keepsExpired }
        let changes = shard.changes
        let place = reply.place()
        do throws(CommandError) {
            guard try dispatch(call, on: &shard, reply: &reply) else {
                return CommandBody.execute(call, on: &shard, reply: &reply, effects: &effects)
            }
        } catch {
            reply.discard(from: place)
            return error.write(for: call, reply: &reply)
        }
        guard shard.changes != changes else { return }
        if shard.eventClasses.rawValue != 0 { shard.notifyWrite(call) }
        effects.noteRemovals(of: &shard, at: call.now)
        effects.note(call, profile.propagation, on: &shard)
    }

    /// False, without doing anything, for a command that has a `CommandBody`.
    @inline(__always)
    private static func dispatch(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) -> Bool {
        switch call.command {
        case .get: try Strings.get(call, on: &shard, reply: &reply)
        case .set: try Strings.set(call, on: &shard, reply: &reply)
        case .append: try Strings.append(call, on: &shard, reply: &reply)
        case .decr: try Strings.decr(call, on: &shard, reply: &reply)
        case .decrby: try Strings.decrby(call, on: &shard, reply: &reply)
        case .getdel: try Strings.getdel(call, on: &shard, reply: &reply)
        case .getex: try Strings.getex(call, on: &shard, reply: &reply)
        case .getrange, .substr: try Strings.getrange(call, on: &shard, reply: &reply)
        case .getset: try Strings.getset(call, on: &shard, reply: &reply)
        case .incr: try Strings.incr(call, on: &shard, reply: &reply)
        case .incrby: try Strings.incrby(call, on: &shard, reply: &reply)
        case .incrbyfloat: try Strings.incrbyfloat(call, on: &shard, reply: &reply)
        case .mget: Strings.mget(call, on: &shard, reply: &reply)
        case .mset: try Strings.mset(call, on: &shard, reply: &reply)
        case .psetex: try Strings.psetex(call, on: &shard, reply: &reply)
        case .setex: try Strings.setex(call, on: &shard, reply: &reply)
        case .setnx: try Strings.setnx(call, on: &shard, reply: &reply)
        case .setrange: try Strings.setrange(call, on: &shard, reply: &reply)
        case .strlen: try Strings.strlen(call, on: &shard, reply: &reply)

        case .cas: try Versions.cas(call, on: &shard, reply: &reply)
        case .gets: _ = try Versions.gets(call, on: &shard, reply: &reply, mayPin: false)

        case .mcread, .mcalter, .mcstore: try ItemOperation.execute(call, on: &shard, reply: &reply)

        case .bitcount: try Bitmaps.bitcount(call, on: &shard, reply: &reply)
        case .bitfield, .bitfieldRO: try Bitmaps.bitfield(call, on: &shard, reply: &reply)
        case .bitpos: try Bitmaps.bitpos(call, on: &shard, reply: &reply)
        case .getbit: try Bitmaps.getbit(call, on: &shard, reply: &reply)
        case .setbit: try Bitmaps.setbit(call, on: &shard, reply: &reply)

        case .bitop, .copy, .lcs, .msetnx, .rename, .renamenx:
            try MultiKey.execute(call, on: &shard, reply: &reply)
            shard.wakeWaiters(of: call)

        case .del, .unlink:
            Keys.del(call, on: &shard, reply: &reply)
            shard.wakeWaiters(of: call)
        case .dump: Keys.dump(call, on: &shard, reply: &reply)
        case .exists: Keys.exists(call, on: &shard, reply: &reply)
        case .keys: Keys.keys(call, on: &shard, reply: &reply)
        case .memory: try Keys.memory(call, on: &shard, reply: &reply)
        case .move:
            try Keys.move(call, on: &shard, reply: &reply)
            shard.wakeWaiters(of: call)
        case .object: try Keys.object(call, on: &shard, reply: &reply)
        case .randomkey: Keys.randomkey(call, on: &shard, reply: &reply)
        case .restore, .restoreAsking:
            try Keys.restore(call, on: &shard, reply: &reply)
            shard.wakeWaiters(of: call)
        case .scan: try Keys.scan(call, on: &shard, reply: &reply)
        case .touch: Keys.touch(call, on: &shard, reply: &reply)
        case .type: Keys.type(call, on: &shard, reply: &reply)

        case .expire, .expireat, .pexpire, .pexpireat: try Keys.expire(call, on: &shard, reply: &reply)
        case .expiretime, .pexpiretime, .pttl, .ttl: Keys.ttl(call, on: &shard, reply: &reply)
        case .persist: try Keys.persist(call, on: &shard, reply: &reply)

        case .dbsize: Keys.dbsize(call, on: &shard, reply: &reply)
        case .flushall:
            try Keys.flushall(call, on: &shard, reply: &reply)
            shard.wakeWaiters(of: call)
        case .flushdb:
            try Keys.flushdb(call, on: &shard, reply: &reply)
            shard.wakeWaiters(of: call)
        case .swapdb:
            try Keys.swapdb(call, on: &shard, reply: &reply)
            shard.wakeWaiters(of: call)

        default: return false
        }
        return true
    }
}
