import Testing

@testable import Wire

/// Each tuned primitive against its plain version. Inputs end with their block of memory, so that AddressSanitizer sees a read beyond.
@Suite struct FastPathTests {
    private func atEnd<Result>(_ input: [UInt8], offset: Int, _ body: (RawSpan) -> Result) -> Result {
        let block = UnsafeMutableRawBufferPointer.allocate(byteCount: offset + input.count, alignment: 16)
        defer { unsafe block.deallocate() }
        let part = unsafe UnsafeMutableRawBufferPointer(rebasing: block[offset...])
        unsafe part.copyBytes(from: input)
        return body(unsafe RawSpan(_unsafeBytes: part))
    }

    @Test func aSlotIsThatOfTheTables() {
        var random = SeededGenerator(seed: 1)
        for length in 0...100 {
            for offset in 0..<16 {
                var key = (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
                for brace in "{}}{}".utf8 {
                    #expect(
                        atEnd(key, offset: offset) { Slot.of(key: $0) == Slot.byTables($0) }, "\(shown(key))")
                    if let place = key.indices.randomElement(using: &random) { key[place] = brace }
                }
            }
        }
    }

    /// Returns whether the fast path has taken it.
    @discardableResult
    private func compare(
        _ request: [UInt8], offset: Int = 0, limits: RequestParser.Limits = .default, room: Int = 16
    ) -> Bool {
        var fast = [ArgumentRange](repeating: ArgumentRange(offset: 0, length: 0), count: 1 + room)
        let found = atEnd(request, offset: offset) { bytes in
            RequestParser.wholeRequest(bytes.extracting(first: limits.wholeBytesMax), countMax: room) {
                fast[1 + $0] = $1
            }
        }
        guard let found else { return false }
        // A request that has been seen in part stays on the general path.
        var parser = RequestParser()
        var plain: [ArgumentRange] = []
        _ = parser.next(request.span.raw.extracting(first: 6), limits: limits, appendingTo: &plain)
        let wasAmid = parser.isAmidRequest
        let outcome = parser.next(request.span.raw, limits: limits, appendingTo: &plain)
        #expect(
            wasAmid && outcome == .request(length: found.length) && plain[...] == fast[1...found.count],
            "\(shown(request))")
        return true
    }

    private func request(_ lengths: [Int]) -> [UInt8] {
        lengths.reduce(bytes("*\(lengths.count)\r\n")) {
            $0 + bytes("$\($1)\r\n" + String(repeating: "x", count: $1) + "\r\n")
        }
    }

    @Test func everyLengthIsParsedAsOnTheGeneralPath() {
        for length in 0...10_000 {
            #expect(compare(request([3, length]), offset: length % 16) == (length < 10_000))
        }
    }

    @Test(arguments: [0, 7, 10, 99, 100, 1000]) func soIsEveryWrongByteOfAHeader(length: Int) {
        let whole = request([length])
        for end in whole.indices { #expect(!compare(Array(whole[..<end]), offset: end % 16)) }
        var changed = whole + [UInt8](repeating: 0x78, count: 30_000)
        for place in 0..<whole.count - length - 2 {
            for byte in UInt8.min...UInt8.max {
                changed[place] = byte
                compare(changed)
            }
            changed[place] = whole[place]
        }
    }

    @Test func theFastPathKeepsAllLimits() {
        for count in 1...20 {
            let empty = request(Array(repeating: 0, count: count))
            #expect(compare(empty, room: 16) == (count <= 16))
            #expect(compare(empty, limits: .unauthenticated) == (count <= 10))
        }
        #expect(!compare(request([21]), limits: RequestParser.Limits(maxBulkLength: 20)))
        #expect(!compare(request([10]), limits: RequestParser.Limits(maxRequestLength: 20)))
    }

    @Test func aBulkOfEveryLengthAtEveryPlaceOfItsBuffer() {
        for length in Array(0...130) + [999, 1000, 9999, 10_000, 99_999, 100_000] {
            let value = (0..<length).map { UInt8(truncatingIfNeeded: $0) }
            for before in 0...(length <= 130 ? 64 : 1) {
                var reply = ReplyWriter()
                reply.buffer.append(0, repeating: before)
                atEnd(value, offset: before % 16) {
                    reply.bulk($0)
                    reply.buffer.append($0)
                }
                let written = reply.buffer.bytes.from(before).copied()
                #expect(written == bytes("$\(length)\r\n") + value + [13, 10] + value)
            }
        }
    }
}
