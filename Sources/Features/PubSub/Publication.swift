import Wire

/// One published message. Immutable, so all cores share one copy.
package final class Publication: Sendable {
    package let channel: [UInt8]
    package let payload: [UInt8]
    /// By SPUBLISH: it reaches shard channels only.
    package let isSharded: Bool
    /// Of a keyspace event: the key that it is about.
    package let eventKey: [UInt8]?

    package init(channel: [UInt8], payload: [UInt8], isSharded: Bool = false, eventKey: [UInt8]? = nil) {
        (self.channel, self.payload, self.isSharded, self.eventKey) = (channel, payload, isSharded, eventKey)
    }

    /// Memory that it takes, about.
    package var byteCount: Int { channel.count + payload.count + 128 }

    /// Writes what a subscriber receives, without the first byte: only that differs between RESP2 and RESP3.
    package func writeFrame(matching pattern: [UInt8]?, to writer: inout ReplyWriter) {
        if let pattern {
            writer.buffer.append("4\r\n$8\r\npmessage\r\n" as StaticString)
            writer.bulk(pattern.span.raw)
        } else {
            let head: StaticString = isSharded ? "3\r\n$8\r\nsmessage\r\n" : "3\r\n$7\r\nmessage\r\n"
            writer.buffer.append(head)
        }
        writeBody(to: &writer)
    }

    /// The command that publishes it on a replica.
    package var command: [UInt8] {
        var writer = ReplyWriter(version: .v2)
        writer.array(3)
        writer.bulk(isSharded ? "SPUBLISH" : "PUBLISH" as StaticString)
        writeBody(to: &writer)
        return writer.buffer.bytes.copied()
    }

    private func writeBody(to writer: inout ReplyWriter) {
        let (channel, payload) = (channel, payload)
        writer.bulk(channel.span.raw)
        writer.bulk(payload.span.raw)
    }
}
