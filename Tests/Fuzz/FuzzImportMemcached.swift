// A libFuzzer target: what a memcached server answers to an import. Compiled together with `MemcachedLines.swift` by Tests/Fuzz/run.
//
// However a listing is cut, it has the same keys. Any key comes back from its escaped form. The numbers of an item's header can be
// used without overflow.

/// What libFuzzer calls with each input.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzImportMemcached(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let input = unsafe [UInt8](UnsafeBufferPointer(start: start, count: count))
    let whole = keys(in: input, piece: max(1, count))
    for piece in [1, 7] {
        expect(keys(in: input, piece: piece) == whole, "the keys depend on how the listing is cut")
    }

    let key = Array(input.prefix(250))
    let escaped = key.map { ($0 < 16 ? "%0" : "%") + String($0, radix: 16) }.joined()
    expect(keys(in: Array("key=\(escaped) exp=-1\n".utf8), piece: 64) == [key], "a key has changed")

    if let header = ItemHeader(String(decoding: input, as: UTF8.self)) {
        expect((0..<1 << 32).contains(header.length), "a length is out of range")
        expect(!header.ttlSeconds.addingReportingOverflow(1 << 40).overflow, "a TTL is out of range")
    }
    return 0
}

private func keys(in listing: [UInt8], piece: Int) -> [[UInt8]] {
    var parser = ListingParser()
    return stride(from: 0, to: listing.count, by: piece).flatMap {
        parser.keys(in: Array(listing[$0...].prefix(piece)))
    }
}

/// Ends the run with a sentence, which `precondition` keeps to itself in optimised code.
private func expect(_ holds: Bool, _ sentence: String) {
    if !holds { fatalError(sentence) }
}
