import Wire

// `HELLO SCRIPTERRORS`: an error from a script that has begun to run is sent as a bulk error, also in RESP2. A proxy or
// a client can then tell it from a refusal with the same text, after which the script may be sent again.

extension ReplyWriter {
    /// Turns the only reply in the buffer into a bulk error, if it is a simple error.
    package mutating func markScriptError() {
        guard buffer.count >= 3, buffer.bytes.byte(at: 0) == ReplyKind.error.rawValue else { return }
        var marked = ByteBuffer()
        marked.append(Array("!\(buffer.count - 3)\r\n".utf8))
        marked.append(buffer.bytes.from(1))
        buffer = marked
    }
}
