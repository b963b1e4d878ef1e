import Keyspace
import Wire

extension MultiKey {
    /// RENAME key newkey, RENAMENX key newkey
    static func rename(
        _ call: borrowing Call, _ images: [KeyImage], reply: inout ReplyWriter
    ) throws(CommandError) -> [KeyWrite] {
        let (source, target) = (images[0], images[1])
        let isCareful = call.command == .renamenx
        guard source.exists else { throw .noSuchKey }
        let isSame = call.arguments[1].isEqual(to: call.arguments[2])
        if isCareful, isSame || target.exists {
            reply.integer(0)
            return []
        }
        if isCareful { reply.integer(1) } else { reply.ok() }
        if isSame { return [] }
        // It is the same value under another name, and as popular.
        var stored = source.stored(at: 2, in: call.database)
        stored.frequency = source.frequency
        stored.makesOwn = source.isOwn
        return [stored, .remove(1, in: call.database)]
    }

    /// The same on one shard: decided alike, but the entry itself takes the other name.
    static func renameHere(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) {
        let (name, isCareful) = (call.arguments[2], call.command == .renamenx)
        let (sourceHash, hash) = (shard.hash(call.key), shard.hash(name))
        let source = shard.find(call.key, sourceHash, in: call.database, at: call.now, call.writing)
        // A key that is to get its own name has been looked up.
        let isSame = call.key.isEqual(to: name)
        let isTaken =
            isSame
            || isCareful && shard.find(name, hash, in: call.database, at: call.now, call.writing) != nil
        guard let source else { throw .noSuchKey }
        if isCareful { reply.integer(isTaken ? 0 : 1) } else { reply.ok() }
        guard !isTaken else { return }
        // Removing an expired target may have moved the source to another bucket.
        let mayHaveMoved = isCareful || shard.removeIfExpired(name, hash, in: call.database, at: call.now)
        guard let id = mayHaveMoved ? shard.locate(call.key, sourceHash, in: call.database) : source else {
            return
        }
        let moved = shard.move(id, from: call.database, to: name, hash, in: call.database, at: call.now)
        guard moved != nil else { throw .outOfMemory }
    }

    /// COPY on one shard, where the value goes straight from block to block.
    static func copyHere(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) {
        let (options, name) = (try CopyOptions(call), call.arguments[2])
        let hash = shard.hash(name)
        let source = shard.find(call, key: 1, call.reading)
        let target = shard.find(name, hash, in: options.database, at: call.now, call.writing)
        guard let source, options.replaces || target == nil else { return reply.integer(0) }
        shard.noteType(ofKey: 2, in: options.database, of: call)
        guard
            let id = shard.copy(
                source, to: name, hash, in: options.database, at: call.now, touching: call.touches)
        else { throw .outOfMemory }
        shard.setFrequency(of: id, Shard.frequencyOfNew, at: call.now)
        shard.makeOwn(id)
        shard.notify("copy_to", .generic, key: name, in: options.database.number)
        reply.integer(1)
    }

    /// COPY source destination [DB destination-db] [REPLACE]
    static func copy(
        _ call: borrowing Call, _ images: [KeyImage], reply: inout ReplyWriter
    ) throws(CommandError) -> [KeyWrite] {
        let options = try CopyOptions(call)
        let (source, target) = (images[0], images[1])
        guard source.exists, options.replaces || !target.exists else {
            reply.integer(0)
            return []
        }
        reply.integer(1)
        var stored = source.stored(at: 2, in: options.database)
        stored.makesOwn = true
        return [stored]
    }
}

/// What COPY was told beside its keys, which must not be one and the same.
struct CopyOptions {
    var database: DatabaseIndex
    var replaces = false

    init(_ call: borrowing Call) throws(CommandError) {
        database = call.database
        var index = 3
        while index < call.arguments.count {
            if call.arguments[index].spells("replace") {
                replaces = true
            } else if call.arguments[index].spells("db"), index + 1 < call.arguments.count {
                database = try call.databaseIndex(at: index + 1)
                index += 1
            } else {
                throw .syntax
            }
            index += 1
        }
        if database == call.database, call.arguments[1].isEqual(to: call.arguments[2]) { throw .sameObject }
    }
}

extension KeyImage {
    /// The write that makes another key this one's double, expiry included. It has not been used yet.
    func stored(at keyIndex: Int, in database: DatabaseIndex) -> KeyWrite {
        let expiry = expiry.map(ExpiryChange.at) ?? .clear
        return KeyWrite(
            keyIndex: keyIndex, database: database, change: .store(bytes, encoding, expiry),
            frequency: Shard.frequencyOfNew, tag: tag, tags: tags, collection: collection)
    }
}

extension KeyWrite {
    static func remove(_ keyIndex: Int, in database: DatabaseIndex) -> KeyWrite {
        KeyWrite(keyIndex: keyIndex, database: database, change: .remove)
    }
}
