import Testing

@testable import Keyspace

/// The queues of blocked clients against sorted arrays.
@Suite struct AwaitedKeysTests {
    private func pass(_ key: UInt64, _ awaited: inout AwaitedKeys) -> [UInt64] {
        var numbers: [UInt64] = []
        guard awaited.resumePass(KeyHash(rawValue: key)) else { return [] }
        while let next = awaited.nextWaiter(KeyHash(rawValue: key)) { numbers.append(next.number) }
        return numbers
    }

    private func insert(_ waiter: UInt64, _ keys: [UInt64], isDue: Bool = false, _ awaited: inout AwaitedKeys)
    {
        awaited.insert(waiter, keys: keys.map { (1, KeyHash(rawValue: $0), isDue) }, endsWithKey: false)
    }

    @Test func waitersStayInOrderWhileTheQueuesGrowAndShrink() {
        var (awaited, model) = (AwaitedKeys(), [UInt64: [UInt64]]())
        // The multipliers shuffle the order of arriving and of leaving.
        for step in 0..<UInt64(422) {
            if step < 211 {
                let waiter = step * 37 % 211
                let keys = (0..<UInt64(25)).map { (waiter * 7 + $0 * $0) % 40 }
                insert(waiter, keys, &awaited)
                for key in keys { model[key, default: []].append(waiter) }
            } else {
                let waiter = step * 101 % 211
                awaited.remove(waiter)
                for key in 0..<UInt64(40) { model[key]?.removeAll { $0 == waiter } }
            }
            awaited.noteWrite(KeyHash(rawValue: step % 40))
            #expect(pass(step % 40, &awaited) == (model[step % 40] ?? []).sorted())
        }
        #expect(awaited.isEmpty)
    }

    @Test func aNewWaiterIsTriedWithoutTheOlderOnes() {
        var awaited = AwaitedKeys()
        insert(1, [7], &awaited)
        #expect(!awaited.hasWritten)
        insert(3, [7], isDue: true, &awaited)
        insert(2, [7], isDue: true, &awaited)
        #expect(awaited.takeWritten() == [KeyHash(rawValue: 7)])
        #expect(pass(7, &awaited) == [2, 3])
        #expect(pass(7, &awaited) == [])
    }

    @Test func aPassGoesOnAfterWaitersHaveLeft() {
        var awaited = AwaitedKeys()
        for waiter in 1...UInt64(4) { insert(waiter, [7], isDue: true, &awaited) }
        insert(5, Array(100..<5000), &awaited)
        #expect(awaited.nextWaiter(KeyHash(rawValue: 7))?.number == 1)
        awaited.setBusy(true, KeyHash(rawValue: 7))
        awaited.remove(2)
        awaited.remove(5)
        #expect(pass(7, &awaited) == [])
        awaited.setBusy(false, KeyHash(rawValue: 7))
        #expect(pass(7, &awaited) == [3, 4])
    }
}
