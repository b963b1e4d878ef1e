import ReplicationProtocol
import Testing

@Suite struct SyncedOffsetTests {
    @Test func followsTheDisk() {
        var synced = SyncedOffset()
        let steps: [(applied: Int64, fileEnd: UInt64, synced: UInt64, offset: Int64?)] = [
            (100, 10, 0, nil), (200, 20, 9, nil), (200, 20, 10, 100), (200, 20, 20, 200),
            // A PING advances the stream and adds nothing to the file.
            (214, 20, 20, 214), (214, 20, 20, 214),
        ]
        for step in steps {
            let before = synced.offset
            let hasChanged = synced.advance(applied: step.applied, fileEnd: step.fileEnd, synced: step.synced)
            #expect(synced.offset == step.offset && hasChanged == (before != step.offset))
        }
    }

    @Test func neverRunsAheadOfADiskThatIsFarBehind() {
        var synced = SyncedOffset()
        let end = 10 * SyncedOffset.marksMax
        for place in 1...end { _ = synced.advance(applied: Int64(place), fileEnd: UInt64(place), synced: 0) }
        for place in 1...end {
            _ = synced.advance(applied: Int64(end), fileEnd: UInt64(end), synced: UInt64(place))
            #expect(synced.offset ?? 0 <= place)
        }
        #expect(synced.offset == Int64(end))
    }
}
