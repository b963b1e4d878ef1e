import Keyspace
import Wire

/// Commands whose data flows between keys, in three steps that know nothing of each other's cores:
///
///     gather    on each key's shard:  what is needed of the key     -> KeyImage
///     combine   anywhere:             the images, in key order      -> the reply and [KeyWrite]
///     apply     on each key's shard:  one write                     -> done, or no room
///
/// On one shard they run one after the other (`execute`). Across shards the node holds the keys meanwhile. Writes are
/// applied in order; if one finds no room, those before it are undone with `undo`, and the reply is that of
/// `refuseForMemory`.
package enum MultiKey {
    /// What is needed of the call's keys that lie on one shard. An image may stand for several keys, whose first it names.
    /// - Parameter keys: which arguments they are, in order.
    package static func gather(
        _ call: borrowing Call, keys: [Int], on shard: inout Shard
    ) -> [(index: Int, image: KeyImage)] {
        let alone = call.command == .bitop && (try? BitVerb(of: call))?.comparesFirst == true ? 3 : 2
        guard call.command == .bitop, let first = keys.first(where: { $0 > alone }) else {
            return keys.map { ($0, gather(call, keyIndex: $0, on: &shard)) }
        }
        let sources = (first, shard.joined(call, keys.drop { $0 < first }))
        return keys.prefix { $0 < first }.map { ($0, gather(call, keyIndex: $0, on: &shard)) } + [sources]
    }

    /// What is needed of one key.
    /// - Parameter keyIndex: which argument is the key.
    package static func gather(_ call: borrowing Call, keyIndex: Int, on shard: inout Shard) -> KeyImage {
        switch call.command {
        case .bitop where keyIndex > 2:
            return shard.joined(call, CollectionOfOne(keyIndex))
        case .lcs:
            return shard.image(call, keyIndex, in: call.database, call.reading, withValue: true)
        case .rename where keyIndex == 1, .renamenx where keyIndex == 1:
            return shard.image(call, keyIndex, in: call.database, call.writing, withValue: true)
        case .copy:
            // On an error nothing has been looked up.
            guard let options = try? CopyOptions(call) else { return .missing }
            if keyIndex == 1 {
                return shard.image(call, keyIndex, in: call.database, call.reading, withValue: true)
            }
            return shard.image(call, keyIndex, in: options.database, call.writing, withValue: false)
        case .renamenx, .msetnx:
            return shard.image(call, keyIndex, in: call.database, call.writing, withValue: false)
        default:
            // What is only overwritten need not be known.
            return .missing
        }
    }

    /// Decides: writes the reply and says what is to be written. On an error there is nothing to write.
    /// - Parameter images: in the order of `CommandProfile.keyIndices`.
    package static func combine(
        _ call: borrowing Call, _ images: [KeyImage], reply: inout ReplyWriter
    ) -> [KeyWrite] {
        combine(call, images, copiesValues: true, reply: &reply)
    }

    /// The same. Without `copiesValues` a write may refer to an argument of the call, where `apply` finds its value.
    package static func combine(
        _ call: borrowing Call, _ images: [KeyImage], copiesValues: Bool, reply: inout ReplyWriter
    ) -> [KeyWrite] {
        let place = reply.place()
        do throws(CommandError) {
            switch call.command {
            case .bitop: return try bitop(call, images, reply: &reply)
            case .copy: return try copy(call, images, reply: &reply)
            case .lcs: return try lcs(call, images, reply: &reply)
            case .msetnx: return try msetnx(call, images, copiesValues: copiesValues, reply: &reply)
            case .rename, .renamenx: return try rename(call, images, reply: &reply)
            default: preconditionFailure("Only commands with the route .multiKey are combined.")
            }
        } catch {
            reply.discard(from: place)
            error.write(for: call, reply: &reply)
            return []
        }
    }

    /// Makes one change.
    /// - Returns: false if there is no room; then nothing has changed.
    package static func apply(_ write: KeyWrite, of call: borrowing Call, on shard: inout Shard) -> Bool {
        let key = call.arguments[write.keyIndex]
        let hash = shard.hash(key)
        shard.noteType(before: write, of: call)
        switch write.change {
        case .store(let bytes, let encoding, let expiry):
            let stored =
                if let blocks = write.collection {
                    shard.store(blocks, key, hash, in: write.database, expiry: expiry, at: call.now)
                } else if let index = write.valueIndex {
                    shard.store(
                        key, hash, in: write.database, value: call.arguments[index], encoding: encoding,
                        expiry: expiry, at: call.now, touching: call.touches)
                } else {
                    shard.store(
                        key, hash, in: write.database, value: bytes.span.raw, tag: write.tag,
                        tags: write.tags,
                        encoding: encoding,
                        expiry: expiry, at: call.now, touching: call.touches)
                }
            guard let stored else { return false }
            if let frequency = write.frequency { shard.setFrequency(of: stored, frequency, at: call.now) }
            if write.makesOwn { shard.makeOwn(stored) }
            shard.observeStore(of: key, hash, in: write.database, by: call)
            shard.notify(write, of: call)
            return true
        case .remove:
            if let id = shard.find(key, hash, in: write.database, at: call.now, .peek) {
                shard.remove(id, in: write.database)
                shard.notify(write, of: call)
            }
            return true
        }
    }

    /// Takes back a change because a later one of the same call found no room. Only MSETNX makes more than one store,
    /// and its keys did not exist before.
    package static func undo(_ write: KeyWrite, of call: borrowing Call, on shard: inout Shard) {
        var removal = write
        removal.change = .remove
        _ = apply(removal, of: call, on: &shard)
    }

    /// The reply of a call whose changes found no room.
    package static func refuseForMemory(_ call: borrowing Call, reply: inout ReplyWriter) {
        CommandError.outOfMemory.write(for: call, reply: &reply)
    }

    /// All three steps on one shard. RENAME needs none of them there.
    static func execute(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter
    ) throws(CommandError) {
        if call.command.isRename {
            return try renameHere(call, on: &shard, reply: &reply)
        }
        if call.command == .copy { return try copyHere(call, on: &shard, reply: &reply) }
        if call.command == .lcs {
            let images = [gather(call, keyIndex: 1, on: &shard), gather(call, keyIndex: 2, on: &shard)]
            _ = try lcs(call, images, reply: &reply)
            return
        }
        if call.command == .bitop, try bitopHere(call, on: &shard, reply: &reply) { return }
        let keys = CommandTable.profile(of: call.command).keyIndices(argumentCount: call.arguments.count)
        let images = gather(call, keys: Array(keys), on: &shard).map(\.image)
        let writes = combine(call, images, copiesValues: false, reply: &reply)
        for (count, write) in writes.enumerated() where !apply(write, of: call, on: &shard) {
            for done in writes[..<count].reversed() { undo(done, of: call, on: &shard) }
            throw .outOfMemory
        }
    }
}

extension Shard {
    /// What there is to know of one key.
    mutating func image(
        _ call: borrowing Call, _ keyIndex: Int, in database: DatabaseIndex, _ mode: LookupMode,
        withValue: Bool
    ) -> KeyImage {
        let key = call.arguments[keyIndex]
        guard let id = find(key, hash(key), in: database, at: call.now, mode) else { return .missing }
        guard withValue else { return KeyImage(kind: kind(of: id)) }
        let isString = kind(of: id) == .string
        return KeyImage(
            kind: kind(of: id), bytes: isString ? value(of: id).copied() : [], encoding: encoding(of: id),
            isOwn: isOwn(id),
            expiry: expiry(of: id), frequency: UInt8(clamping: frequency(of: id, at: call.now)),
            tag: tag(of: id), tags: tags(of: id), collection: isString ? nil : blocks(of: id))
    }
}
