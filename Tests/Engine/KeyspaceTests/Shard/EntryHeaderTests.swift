import Testing

@testable import Keyspace

@Suite struct EntryHeaderTests {
    @Test func theKeyFollowsOneWordForEachFlagThatHasOne() {
        for flags in UInt8.min...UInt8.max {
            let header = EntryHeader(
                kind: .string, encoding: .raw, flags: flags, clock: 0xFF_FFFF, keyLength: 255, valueLength: 1)
            let offset = 8 + 8 * (flags & EntryHeader.wordFlags).nonzeroBitCount
            #expect(header.keyOffset == offset)
            #expect(header.isLong || header.shortKeyOffset == offset)
        }
    }
}
