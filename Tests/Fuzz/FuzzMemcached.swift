// A libFuzzer target: what a client sends to the Memcached port. Compiled with the sources of Wire and Memcached by
// Tests/Fuzz/run.
//
// Besides not trapping: the result does not depend on how the input is cut, the commands are whole RESP requests, and the
// session expects one reply to each.

/// What libFuzzer calls with each input.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzMemcached(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let input = unsafe [UInt8](UnsafeBufferPointer(start: start, count: count))
    let whole = translate(input, pieceBytes: count + 1)
    for size in [1, 2 + count % 29] where translate(input, pieceBytes: size) != whole {
        preconditionFailure("the translation depends on how the input is cut")
    }
    return 0
}

/// The commands, followed by the text for a reply to each.
private func translate(_ input: [UInt8], pieceBytes: Int) -> [UInt8] {
    var session = MemcachedSession(needsLogin: input.count % 5 == 0)
    var output = ByteBuffer()
    for start in stride(from: 0, to: input.count, by: pieceBytes) {
        session.translateRequests(
            input.span.raw.from(start).extracting(first: pieceBytes), valueBytesMax: 100, into: &output)
    }
    var parser = RequestParser()
    var replies = ReplyWriter()
    var (start, count, ranges) = (0, 0, [ArgumentRange]())
    while case .request(let length) = parser.next(
        output.bytes.from(start), limits: .default, appendingTo: &ranges)
    {
        (start, count) = (start + length, count + 1)
        if length % 3 == 0 {
            replies.error("ERR no" as StaticString)
        } else {
            replies.bulk("HD\r\n" as StaticString)
        }
    }
    precondition(
        start == output.count && count == session.expected.count, "commands and expected replies differ")
    session.translateReplies(replies.buffer.bytes, into: &output)
    precondition(session.expected.isEmpty, "a reply was skipped")
    return output.bytes.copied()
}
