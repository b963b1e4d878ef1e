// What a replica reads from its primary: handshake replies, snapshot framing and the stream. Nothing may trap, and what the
// stream yields must not depend on how it is cut.

private func scan(_ bytes: [UInt8], step: Int) -> (commands: [UInt8], offset: Int) {
    var scanner = StreamScanner()
    var (commands, offset) = ([UInt8](), 0)
    for end in stride(from: step, to: bytes.count + step, by: step) {
        let input = Array(bytes[offset..<min(end, bytes.count)])
        guard let batch = try? scanner.next(input.span.raw, judge: { $0.count > 3 ? .skip : .apply }) else {
            continue
        }
        for range in batch.commands { commands += input[range] }
        offset += batch.length
    }
    return (commands, offset)
}

/// One input from libFuzzer.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzReplication(_ data: UnsafePointer<UInt8>, _ size: Int) -> Int32 {
    let bytes = unsafe Array(UnsafeBufferPointer(start: data, count: size))
    precondition(
        scan(bytes, step: 1 + size % 13) == scan(bytes, step: max(1, size)), "cuts change the outcome")
    var input = ByteBuffer(bytes.span.raw)
    var introduction = Handshake.Introduction()
    introduction.position = ("id", 0)
    var handshake = Handshake(introduction)
    while (try? handshake.next(from: &input)) != nil {}
    var (transfer, payloadBytes) = (SnapshotTransfer(), 0)
    try? transfer.take(from: &input) { payloadBytes += $0.byteCount }
    precondition(
        payloadBytes == transfer.receivedBytes && payloadBytes + input.count <= size, "bytes are counted once"
    )
    return 0
}
