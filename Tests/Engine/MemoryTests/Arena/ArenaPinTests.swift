import TestSupport
import Testing

@testable import Memory

struct ArenaPinTests {
    /// Blocks of all kinds are pinned, freed, and given up with their heaps. A pinned one keeps its pattern, and the counts are exact.
    @Test(arguments: 1...UInt64(6)) func aPinnedBlockKeepsItsBytes(seed: UInt64) throws {
        var dice = Dice(seed: seed)
        var arena = makeArena(256 << 20, heaps: 2)
        var (held, pinned): ([Held], [Held]) = ([], [])
        for round in 0..<6000 {
            switch dice.below(1000) {
            case 0:
                let heap = dice.below(2)
                arena.reset(heap: heap)
                held.removeAll { $0.heap == heap }
            case 1..<5:
                _ = arena.markLeaving(heap: dice.below(2))
            case 5..<10: arena.unmarkLeaving(heap: dice.below(2))
            case 10..<250 where !held.isEmpty: arena.free(held.remove(at: dice.below(held.count)).handle)
            case 250..<400 where !held.isEmpty:
                pinned.append(held[dice.below(held.count)])
                arena.pin(pinned[pinned.count - 1].handle)
            case 400..<520 where !pinned.isEmpty:
                let block = pinned.remove(at: dice.below(pinned.count))
                let isIntact = block.isIntact(arena)
                #expect(isIntact)
                arena.unpin(block.handle)
            default:
                let (length, heap) = ([600, 9000, 9000, 9000, 40_000, 100_000][dice.below(6)], dice.below(2))
                let handle = try present(arena.allocate(length, heap: heap))
                held.append(Held(handle: handle, length: length, pattern: UInt8(dice.below(256)), heap: heap))
                held[held.count - 1].fill(arena)
            }
            guard round % 100 == 0 else { continue }
            let used = held.reduce(0) { $0 + arena.blockBytes(for: $1.length) }
            let counts = [
                arena.usedBytes, arena.usedBytes(ofHeap: 0) + arena.usedBytes(ofHeap: 1), arena.blockCount,
            ]
            let faults = arena.checkInvariants()
            #expect(counts == [used, used, held.count] && faults == [])
        }
        for heap in 0..<2 { arena.reset(heap: heap) }
        for block in pinned {
            let isIntact = block.isIntact(arena)
            #expect(isIntact)
            arena.unpin(block.handle)
        }
        arena.returnEmptySlabs()
        let (left, faults) = (
            [arena.pinnedBytes, arena.orphanBytes, arena.heldBytes], arena.checkInvariants()
        )
        #expect(left == [0, 0, 0] && faults == [])
    }
}
