import Keyspace
import Wire

extension HyperLogLog {
    /// PFADD key [element ...]
    static func pfadd(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let id = try shard.writeString(call)
        var changed = id == nil
        if let id, try isDense(shard.value(of: id)) {
            for element in 2..<call.arguments.count {
                let (index, value) = position(of: call.arguments[element])
                guard denseRegister(index, in: shard.value(of: id)) < value else { continue }
                var string = shard.mutableValue(of: id)
                setDenseRegister(index, to: value, in: &string)
                let stale = [string.bytes.byte(at: headerBytes - 1) | 0x80]
                string.write(stale.span.raw, at: headerBytes - 1)
                changed = true
            }
        } else {
            var sketch = if let id { try HyperLogLog(shard.value(of: id)) } else { HyperLogLog() }
            for element in 2..<call.arguments.count where sketch.add(call.arguments[element]) {
                changed = true
            }
            if changed {
                let string = sketch.string
                try shard.store(string.bytes, .raw, .keep, for: call, isUsed: id != nil)
            }
        }
        if changed { shard.notify("pfadd", .string, call) }
        reply.integer(changed ? 1 : 0)
    }
}

/// PFCOUNT key ..., PFMERGE destination [source ...]
///
/// Unlike in Redis, PFCOUNT does not store its result in the string: a read stays a read.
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
        _ = try HyperLogLog.isDense(shard.value(of: id))
        if call.command == .pfcount, call.arguments.count == 2,
            let count = HyperLogLog.cachedCount(shard.value(of: id))
        {
            return .counted(count)
        }
        return .sketch(try HyperLogLog(shard.value(of: id)))
    }

    func fold(_ piece: inout Piece, into first: inout Piece) {
        guard case .sketch(var union) = piece else { return }
        if case .sketch(let earlier) = first { union.merge(earlier) }
        (first, piece) = (.sketch(union), .missing)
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
            let string = union.string
            let stored = shard.store(
                call.key, shard.hash(call.key), in: call.database, value: string.bytes, encoding: .raw,
                expiry: .keep, at: call.now)
            guard stored != nil else { throw .outOfMemory }
            shard.notify("pfadd", .string, call)
        }
        return .write([write])
    }
}
