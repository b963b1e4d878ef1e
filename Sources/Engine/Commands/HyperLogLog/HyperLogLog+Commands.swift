import Keyspace
import Wire

extension HyperLogLog {
    /// With more elements it is cheaper to decode and encode a sparse string once.
    private static let singleAdditionsMax = 32

    /// PFADD key [element ...]
    static func pfadd(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let id = try shard.writeString(call)
        let changed: Bool
        if let id, try isDense(shard.value(of: id)) {
            guard let own = shard.unshare(id) else { throw .outOfMemory }
            changed = add(call, toDense: own, on: &shard)
        } else if let raised = try add(call, toSparse: id, on: &shard) {
            changed = raised
        } else {
            var sketch = HyperLogLog()
            if let id { try sketch.merge(shard.value(of: id)) }
            var raised = id == nil
            for element in 2..<call.arguments.count where sketch.add(call.arguments[element]) {
                raised = true
            }
            if raised {
                let string = sketch.string
                try shard.update(id, to: string.bytes, for: call)
            }
            changed = raised
        }
        if changed { shard.notify("pfadd", .string, call) }
        reply.integer(changed ? 1 : 0)
    }

    private static func add(_ call: borrowing Call, toDense id: EntryID, on shard: inout Shard) -> Bool {
        var changed = false
        for element in 2..<call.arguments.count {
            let (index, value) = position(of: call.arguments[element])
            guard denseRegister(index, in: shard.value(of: id)) < value else { continue }
            var string = shard.mutableValue(of: id)
            setDenseRegister(index, to: value, in: &string)
            let stale = string.bytes.byte(at: headerBytes - 1) | 0x80
            string.storeBytes(of: stale, toByteOffset: headerBytes - 1, as: UInt8.self)
            changed = true
        }
        return changed
    }

    /// Returns whether the key has changed; nil, and nothing is stored, if all registers have to be decoded.
    private static func add(_ call: borrowing Call, toSparse id: EntryID?, on shard: inout Shard)
        throws(CommandError) -> Bool?
    {
        guard (id == nil ? 0 : 1)...singleAdditionsMax ~= call.arguments.count - 2 else { return nil }
        var string = ByteBuffer()
        if let id {
            guard shard.value(of: id).byteCount <= sparseBytesMax else { return nil }
            string.append(shard.value(of: id))
        } else {
            var writer = SparseWriter(header(encoding: 1, capacity: 32))
            writer.add(0, times: registerCount)
            string = writer.finish()
        }
        var changed = id == nil
        for element in 2..<call.arguments.count {
            let (index, value) = position(of: call.arguments[element])
            switch raise(index, to: value, inSparse: &string) {
            case .none: break
            case .raised: changed = true
            case .needsAllRegisters: return nil
            }
        }
        guard string.count <= sparseBytesMax else { return nil }
        if changed { try shard.update(id, to: string.bytes, for: call) }
        return changed
    }

    /// PFCOUNT key [key ...], with all keys on one shard.
    static func pfcount(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        guard call.arguments.count == 2 else { return reply.integer(try union(call, on: &shard).count) }
        guard let id = try shard.readString(call) else { return reply.integer(0) }
        reply.integer(try count(of: id, on: &shard))
    }

    /// PFMERGE destination [source ...], with all keys on one shard.
    static func pfmerge(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        try union(call, on: &shard).store(call, on: &shard)
        reply.ok()
    }

    /// Redis caches the count in the string, which makes PFCOUNT a write. Here the shard caches it, and the string stays as it is.
    fileprivate static func count(of id: EntryID, on shard: inout Shard) throws(CommandError) -> Int64 {
        if let count = shard.cachedCount(of: id) { return count }
        _ = try isDense(shard.value(of: id))
        if let count = cachedCount(shard.value(of: id)) { return count }
        let count = try count(of: shard.value(of: id))
        shard.cacheCount(count, of: id)
        return count
    }

    private static func union(_ call: borrowing Call, on shard: inout Shard) throws(CommandError)
        -> HyperLogLog
    {
        var union = HyperLogLog()
        for index in 1..<call.arguments.count {
            guard let id = shard.find(call, key: index, call.reading) else { continue }
            guard shard.kind(of: id) == .string else { throw .wrongKind }
            try union.merge(shard.value(of: id))
        }
        return union
    }

    func store(_ call: borrowing Call, on shard: inout Shard) throws(CommandError) {
        let string = string
        let hash = shard.hash(call.key)
        let (tag, tags) = shard.invalidationState(
            of: shard.find(call.key, hash, in: call.database, at: call.now, .peek))
        let stored = shard.store(
            call.key, hash, in: call.database, value: string.bytes, tag: tag, tags: tags, encoding: .raw,
            expiry: .keep, at: call.now)
        guard stored != nil else { throw .outOfMemory }
        shard.notify("pfadd", .string, call)
    }
}

/// PFCOUNT key ..., PFMERGE destination [source ...], with keys on several shards.
struct HyperLogLogUnion: SpanningCommand {
    enum Piece: Sendable {
        case missing
        case counted(Int64)
        case sketch(HyperLogLog)
    }

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {}

    func read(_ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records)
        throws(CommandError)
        -> Piece
    {
        guard let id = shard.find(call, key: index, call.reading) else { return .missing }
        guard shard.kind(of: id) == .string else { throw .wrongKind }
        if call.command == .pfcount, call.arguments.count == 2 {
            return .counted(try HyperLogLog.count(of: id, on: &shard))
        }
        var sketch = HyperLogLog()
        try sketch.merge(shard.value(of: id))
        return .sketch(sketch)
    }

    func fold(_ piece: inout Piece, into first: inout Piece) {
        guard case .sketch(var union) = piece else { return }
        piece = .missing
        if case .sketch(let earlier) = first { union.merge(earlier) }
        first = .sketch(union)
    }

    mutating func decide(_ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter)
        throws(CommandError)
        -> Decision
    {
        var union = HyperLogLog()
        var cached: Int64?
        for position in 0..<call.arguments.count - 1 {
            switch try pieces[position] {
            case .missing: break
            case .counted(let count): cached = count
            case .sketch(let sketch): union.merge(sketch)
            }
        }
        guard call.command == .pfmerge else {
            reply.integer(cached ?? union.count)
            return .done
        }
        reply.ok()
        let write = KeyWrite.replacing(1, of: call) { [union] call, shard throws(CommandError) in
            try union.store(call, on: &shard)
        }
        return .write([write])
    }
}
