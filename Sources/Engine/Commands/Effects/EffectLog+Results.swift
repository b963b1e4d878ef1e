import Keyspace
import Wire

// Two writes that read what they change are journaled as their results while keys are copied to another node.
extension EffectLog {
    /// Returns false if the call is to be journaled as it came.
    mutating func noteResult(of call: borrowing Call, on shard: inout Shard) -> Bool {
        guard call.command == .bitfield || call.command == .hincrby && regionWriter != nil,
            let id = shard.locate(call.key, call.hash, in: call.database)
        else { return false }
        var records = beginRecords()
        if call.command == .hincrby {
            Self.recordField(call, in: shard.view(of: id), &records)
        } else if KeyReader.isLarge(id, in: shard) {
            Self.recordBits(call, in: shard.value(of: id), &records)
        }
        return endRecords(&records, of: call, on: &shard)
    }

    /// In another region the field may have expired before the increment arrives, which would then count from zero.
    private static func recordField(_ call: borrowing Call, in hash: CollectionView, _ records: inout Records)
    {
        guard let deadline = hash.deadline(of: call.arguments[2]),
            let value = hash.value(of: call.arguments[2])
        else { return }
        records.record(4) {
            $0.bulk("HSET" as StaticString)
            $0.bulk(call.key)
            $0.bulk(call.arguments[2])
            $0.bulk(value)
        }
        records.record(deadline, ofFields: [2], call)
    }

    /// The pieces of a large string may show an increment already (see `KeyReader`).
    private static func recordBits(_ call: borrowing Call, in value: RawSpan, _ records: inout Records) {
        // The call has parsed these before, so that cannot fail.
        for operation in (try? FieldOperation.parse(call)) ?? [] where operation.writes {
            let field = operation.field
            let bytes = field.offset / 8..<(field.offset + field.width + 7) / 8
            records.record(4) {
                $0.bulk("SETRANGE" as StaticString)
                $0.bulk(call.key)
                $0.bulk(integer: Int64(bytes.lowerBound))
                $0.bulk(value.extracting(bytes))
            }
        }
    }
}
