import CacheTables
import Keyspace
import Wire

/// Invalidation by tag, on one shard. Reaching the other nodes of a cluster is the node's business.
enum Tags {
    /// TAG.SET key value [EX seconds | PX milliseconds] TAGS tag [tag ...]
    static func set(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let (isSeconds, expires) = (call.arguments[3].spells("ex"), hasExpiry(call))
        let tags = try list(ofSet: call)
        let options = SetOptions(
            expiry: expires ? .after(isSeconds ? .seconds : .milliseconds, at: 4) : .none)
        let (value, expiry) = (call.arguments[2], try options.expiryChange(call))
        try checkRoom(for: tags, call, on: shard)
        try shard.store(value, .natural(for: value), expiry, tag: [], tags: tags, for: call)
        shard.notify("set", .string, call)
        if expires { shard.notify("expire", .generic, call) }
        reply.ok()
    }

    private static func hasExpiry(_ call: borrowing Call) -> Bool {
        call.arguments[3].spells("ex") || call.arguments[3].spells("px")
    }

    /// The tags of a `TAG.SET`.
    static func list(ofSet call: borrowing Call) throws(CommandError) -> TagList {
        try list(from: hasExpiry(call) ? 5 : 3, of: call)
    }

    /// `TAGS tag [tag ...]`, from an argument to the last.
    static func list(from start: Int, of call: borrowing Call) throws(CommandError) -> TagList {
        let count = call.arguments.count
        guard start + 1 < count, call.arguments[start].spells("tags") else { throw .syntax }
        guard count - start - 1 <= TagList.countMax else { throw .message("ERR a key has at most 128 tags") }
        var tags = TagList()
        for index in start + 1..<count {
            guard 1...TagList.nameBytesMax ~= call.arguments[index].byteCount else {
                throw .message("ERR a tag has 1 to 1024 bytes")
            }
            tags.append(call.arguments[index])
        }
        return tags
    }

    static func checkRoom(for tags: TagList, _ call: borrowing Call, on shard: borrowing Shard)
        throws(CommandError)
    {
        guard tags.isEmpty || call.flags.contains(.replays) || shard.hasRoom(for: tags, in: call.database)
        else {
            throw .message("ERR too many tags: see 'tag-table-max-tags'")
        }
    }

    /// TAG.INVALIDATE, TAG.INVALIDATEPREFIX and TAG.APPLY
    static func invalidate(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let request = try TagRequest(parsing: call.command, call.arguments)
        shard.invalidate(request.invalidation(call.arguments), in: call.database)
        reply.ok()
    }
}

extension Shard {
    /// What a value that is computed from a tagged one inherits: the tags, and whether they have made it stale.
    func invalidationState(of id: EntryID?) -> (ItemTag, TagList) {
        guard let id, hasTags(id) else { return ([], TagList()) }
        return (tag(of: id).intersection(.stale), tags(of: id))
    }

    /// Stores the next value of the call's first key, which it has looked up. Expiry and tags stay.
    mutating func update(_ id: EntryID?, to value: RawSpan, for call: borrowing Call) throws(CommandError) {
        let (tag, tags) = invalidationState(of: id)
        try store(value, .raw, .keep, tag: tag, tags: tags, for: call, isUsed: id != nil)
    }
}

extension EffectLog {
    /// Writes the record of a call that has invalidated tags.
    @inline(never) mutating func noteInvalidation(_ call: borrowing Call) {
        guard let invalidation = TagRequest(call.command, call.arguments)?.invalidation(call.arguments) else {
            preconditionFailure("a call that has changed a shard is well-formed")
        }
        begin(2 + invalidation.wordCount, in: call.database, at: call.now)
        word("COMMAND")
        word("INFO")
        invalidation.writeWords(to: &writer)
    }
}
