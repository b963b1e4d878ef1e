import Hooks
import Wire

/// A request of words that are separated by spaces.
func request(_ line: String) -> RequestCopy {
    var bytes: [UInt8] = []
    var ranges: [ArgumentRange] = []
    for word in line.split(separator: " ") {
        ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
        bytes += word.utf8
    }
    return RequestCopy(bytes: bytes, ranges: ranges)
}

/// What `write` replies.
func written(_ write: (inout ReplyWriter) -> Void) -> String {
    var reply = ReplyWriter(version: .v2)
    write(&reply)
    return reply.buffer.bytes.text
}

/// What a parser makes of a request, and what it replies.
func parse<Value>(_ line: String, _ parser: (Arguments, inout ReplyWriter) -> Value) -> (
    value: Value, reply: String
) {
    let copy = request(line)
    var reply = ReplyWriter(version: .v2)
    let value = parser(copy.arguments, &reply)
    return (value, reply.buffer.bytes.text)
}
