import Testing
@testable import Configuration

@testable import Service

/// How much a core's shard may hold, and the address space for it.
@Suite struct ShardSizeTests {
    private func sizes(reserve: UInt64 = 0, maxMemory: UInt64 = 0) -> [UInt64] {
        var settings = Settings(SettingsStore())
        settings.shardReserveBytes = reserve
        settings.maxMemoryBytes = maxMemory
        return [settings.shardBytesMax(coreCount: 2), settings.reservedBytes(coreCount: 2)]
    }

    /// Else a node that was full may not start again.
    @Test func aStartHasMoreRoomThanWrites() {
        #expect(sizes() == [30 << 30, 32 << 30])
        #expect(sizes(reserve: 16 << 20) == [16 << 20, 32 << 20])
        #expect(sizes(reserve: 20 << 30) == [20 << 30, 32 << 30])
        #expect(sizes(maxMemory: 60 << 30) == [120 << 30, 128 << 30])
    }

    @Test func theDefaultIsFourTimesTheShareWithTheSmallestHandles() {
        for share in 1...60 as ClosedRange<UInt64> {
            let limit = sizes(maxMemory: 2 * share << 30)[0] >> 30
            #expect(limit >= 4 * share && (limit == 30 || limit < 8 * share))
        }
    }

    /// Handles reach no further.
    @Test func thereIsAnEnd() {
        #expect(sizes(reserve: 32 << 30) == [32 << 30, 32 << 30])
        #expect(sizes(maxMemory: 4000 << 30) == [256 << 30, 256 << 30])
    }
}
