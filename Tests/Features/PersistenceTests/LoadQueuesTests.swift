import Hooks
import Reactor
import Testing

@testable import Persistence

@Suite struct LoadQueuesTests {
    /// Cores take steps in a random order, and one that waits moves only when it is woken.
    @Test(arguments: 1...20 as ClosedRange<UInt64>, [1, 2, 8, 32])
    func everyBatchArrivesInOrderWithinTheBound(seed: UInt64, cores: Int) {
        var random = SimulatedRandom(seed: seed)
        let queues = LoadQueues<Int>(coreCount: cores)
        let (partCount, partBytes) = (200, 3 << 20)
        var sent = Array(repeating: [Int](), count: cores)
        var received = sent
        var (awake, done) = (Array(0..<cores), 0)
        var (reader, parts) = (Int?.none, 0)
        while !awake.isEmpty {
            let core = awake[random.below(awake.count)]
            if reader == core {
                parts += 1
                let owners = (0..<cores).filter { _ in random.once(in: 3) }
                for owner in owners { sent[owner].append(parts) }
                let part = LoadQueues<Int>.Part(
                    batches: owners.map { ($0, parts) }, bytes: partBytes, isLast: parts == partCount)
                awake += queues.endReading(part).map(\.index)
                reader = nil
                #expect(queues.bytesHeld < queues.bytesMax + partBytes)
                continue
            }
            switch queues.next(for: CoreID(core)) {
            case .read:
                #expect(reader == nil)
                reader = core
            case .store(let batch): received[core].append(batch)
            case .wait: awake.removeAll { $0 == core }
            case .done:
                awake.removeAll { $0 == core }
                done += 1
            }
        }
        #expect(done == cores && parts == partCount)
        #expect(received == sent)
        #expect(queues.bytesHeld == 0)
    }
}
