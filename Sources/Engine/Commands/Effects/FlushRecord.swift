import Keyspace
import Wire

/// The journal's record of when Memcached's delayed `flush_all` is due: `SCRIPT EXISTS MCFLUSH unix-milliseconds`, with 0 for never.
///
/// Redis and earlier releases take it for a question, and go on. No client can put it into the journal, since it is no write.
package enum FlushRecord {
    /// The AUX field with the same time, in a snapshot.
    package static let auxiliaryField = "mc-flush-at"

    /// Nil for any other command.
    package static func dueMillis(in arguments: borrowing Arguments) -> Int64? {
        guard arguments.count == 4, arguments[0].spells("script"), arguments[1].spells("exists"),
            arguments[2].spells("mcflush")
        else { return nil }
        return Decimal.parse(arguments[3])
    }

    package static func bytes(dueMillis: Int64) -> [UInt8] {
        var writer = ReplyWriter()
        writer.array(4)
        writeWords(dueMillis: dueMillis, to: &writer)
        return writer.buffer.bytes.copied()
    }

    fileprivate static func writeWords(dueMillis: Int64, to writer: inout ReplyWriter) {
        for word in ["SCRIPT", "EXISTS", "MCFLUSH"] { writer.bulk(word) }
        writer.bulk(integer: dueMillis)
    }
}

extension EffectLog {
    package mutating func noteFlush(dueMillis: Int64, at now: UnixMillis) {
        begin(4, in: DatabaseIndex(number: 0), at: now)
        FlushRecord.writeWords(dueMillis: dueMillis, to: &writer)
    }
}
