// A libFuzzer target, compiled together with the sources of Wire and the proxy's `ReplyScanner` by Tests/Fuzz/run.
//
// However a stream is cut, the scanner finds the same replies. It agrees with the strict `ReplyParser` on every reply
// that the parser accepts, and it accepts any bytes as the content of a line or a string.

/// What libFuzzer calls with each input.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzProxyReplies(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let stream = unsafe [UInt8](UnsafeBufferPointer(start: start, count: count))
    let whole = scan(stream, piece: max(1, count))
    for piece in [1, 2, 7] {
        expect(scan(stream, piece: piece) == whole, "the outcome depends on how the stream is cut")
    }

    var parser = ReplyParser(limits: ReplyParser.Limits(maxDepth: 4096))
    var ends: [Int] = []
    while case .reply(_, let length) = parser.next(stream.span.raw.from(ends.last ?? 0)) {
        ends.append((ends.last ?? 0) + length)
    }
    expect(whole.ends.starts(with: ends), "the scanner and the parser disagree")

    let text = stream.filter { $0 != 13 && $0 != 10 }
    var reply = Array("*3\r\n$\(count)\r\n".utf8)
    for part in [stream, Array("\r\n-".utf8), text, Array("\r\n(".utf8), text, [13, 10]] { reply += part }
    expect(scan(reply, piece: 5) == Verdict(ends: [reply.count]), "a reply's content has changed its framing")
    return 0
}

private struct Verdict: Equatable {
    var ends: [Int] = []
    var isMalformed = false
}

private func scan(_ stream: [UInt8], piece: Int) -> Verdict {
    var (scanner, verdict, used) = (ReplyScanner(), Verdict(), 0)
    while used < stream.count, !verdict.isMalformed {
        let end = min(stream.count, used + piece)
        switch scanner.scan(stream.span.raw.extracting(used..<end)) {
        case .malformed: verdict.isMalformed = true
        case .incomplete: used = end
        case .end(let count):
            expect(count > 0 && used + count <= end, "a reply is longer than what arrived")
            used += count
            verdict.ends.append(used)
        }
    }
    return verdict
}

/// Ends the run with a sentence, which `precondition` keeps to itself in optimised code.
private func expect(_ holds: Bool, _ sentence: String) {
    if !holds { fatalError(sentence) }
}
