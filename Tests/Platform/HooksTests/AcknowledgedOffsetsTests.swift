import Hooks
import Testing

@Suite struct AcknowledgedOffsetsTests {
    @Test func countsFollowReplicasThatComeAndGo() {
        let offsets = AcknowledgedOffsets()
        for applied in [[], [5], [9, 0, 5], [3, 3, 3, 8], [7], []] as [[Int64]] {
            let synced = applied.dropFirst().map { $0 / 2 }
            offsets.publish(applied: applied, synced: synced)
            for offset in Int64(0)...10 {
                #expect(offsets.count(reaching: offset) == applied.count { $0 >= offset })
                #expect(offsets.count(syncedTo: offset) == synced.count { $0 >= offset })
            }
        }
    }

    @Test func aWaitingCoreIsWokenOnce() {
        let offsets = AcknowledgedOffsets()
        for core in [1023, 64, 0, 64] { offsets.wakeAtNextUpdate(CoreID(core)) }
        #expect(offsets.takeWaitingCores().map(\.index) == [0, 64, 1023])
        #expect(offsets.takeWaitingCores().isEmpty)
    }
}
