import Glibc
import Testing

@testable import Reactor

@Suite(IOUringOnly()) struct CoalescingTests {
    @Test func severalEndTheWaitAtOnce() throws {
        let loop = try TestLoop()
        try #require(loop.ring.features.minimumWaits)
        let clients = try (0..<3).map { _ in try loop.connect().0 }
        loop.turn(millis: 0)
        loop.ring.coalescing = Coalescing(completions: 3, micros: 10_000_000)
        for client in clients { client.send([1]) }
        let start = loop.ring.now()
        loop.turn(millis: 60_000)
        #expect(loop.received.values.map(\.count).reduce(0, +) == 3)
        if TestTier.isLong { #expect(loop.ring.now().nanoseconds(since: start) < 5_000_000_000) }
        #expect(loop.ring.counters.coalescedWaits == 1)
    }

    @Test func afterAWhileOneIsEnough() throws {
        let loop = try TestLoop()
        try #require(loop.ring.features.minimumWaits)
        let client = try loop.connect().0
        loop.turn(millis: 0)
        loop.ring.coalescing = Coalescing(completions: 3, micros: 50_000)
        client.send([1])
        let start = loop.ring.now()
        loop.turn(millis: 60_000)
        let passed = loop.ring.now().nanoseconds(since: start)
        #expect(loop.received.values.map(\.count).reduce(0, +) == 1)
        #expect(passed >= 50_000_000, "\(passed) ns")
        if TestTier.isLong { #expect(passed < 30_000_000_000, "\(passed) ns") }
    }

    @Test func withoutADeadlineItWaitsForNews() throws {
        let loop = try TestLoop()
        let client = try loop.connect().0
        loop.turn(millis: 0)
        loop.ring.coalescing = Coalescing(completions: 3, micros: 1000)
        let descriptor = client.descriptor
        let later = try PinnedThread(name: "later") {
            // Long after the minimum, 1 ms, which must not end the turn.
            usleep(100_000)
            var byte: UInt8 = 1
            _ = unsafe write(descriptor, &byte, 1)
        }
        loop.ring.turn(until: nil, into: &loop.events)
        later.join()
        try #require(loop.events.count == 1)
        // Not that it has left: it stays until here.
        withExtendedLifetime(client) { #expect(loop.events[0].kind == .received) }
    }

    @Test func anOlderKernelWaitsForOne() throws {
        let loop = try TestLoop()
        loop.ring.features.minimumWaits = false
        let client = try loop.connect().0
        loop.turn(millis: 0)
        loop.ring.coalescing = Coalescing(completions: 3, micros: 10_000_000)
        client.send([1])
        let start = loop.ring.now()
        loop.turn(millis: 60_000)
        #expect(loop.received.values.map(\.count).reduce(0, +) == 1)
        if TestTier.isLong { #expect(loop.ring.now().nanoseconds(since: start) < 5_000_000_000) }
    }
}

@Suite struct TurnPacingTests {
    /// Epochs of 10 ms in which so many clients asked and the core worked for a part of the time.
    private struct Watch {
        var pacing = TurnPacing()
        var now = Instant(nanoseconds: 1_000_000_000_000)
        var usedNanos: UInt64 = 0

        init() { pacing.choose(at: now, usedNanos: 0, microsMax: 50) }

        /// Each of the clients asks `times` times, and one of them `alone` times in a row.
        mutating func pass(
            clients: Int, times: Int = 20, alone: Int = 0, busy: Double, wakeUps: UInt64 = 0,
            microsMax: UInt32 = 50, epochs: Int = 1
        ) -> Coalescing {
            for _ in 0..<epochs {
                for request in 0..<(clients * times) { receive(from: request % clients) }
                for _ in 0..<alone { receive(from: 0) }
                now = now.advanced(byMillis: 10)
                usedNanos += UInt64(busy * 10_000_000)
                #expect(pacing.isOver(at: now))
                pacing.choose(at: now, usedNanos: usedNanos, wakeUps: wakeUps, microsMax: microsMax)
                #expect(!pacing.isOver(at: now))
            }
            return pacing.chosen
        }

        private mutating func receive(from client: Int) {
            pacing.noteReceived(from: SocketID(slot: UInt32(client), generation: 1))
        }
    }

    @Test func manyClientsOfABusyCoreAreTakenUpTogether() {
        var watch = Watch()
        #expect(watch.pass(clients: 50, busy: 0.7) == Coalescing(completions: 16, micros: 50))
        #expect(watch.pass(clients: 12, busy: 0.7) == Coalescing(completions: 4, micros: 50))
        #expect(watch.pass(clients: 11, busy: 0.7) == .none, "they would wait for each other")
        #expect(watch.pass(clients: 1000, times: 1, busy: 0.7) == Coalescing(completions: 16, micros: 50))
    }

    @Test func aCoreThatHasTimeWaitsForNobody() {
        var watch = Watch()
        #expect(watch.pass(clients: 50, busy: 0.4) == .none)
        #expect(watch.pass(clients: 50, busy: 0.6) != .none)
        #expect(watch.pass(clients: 50, busy: 0.4) != .none, "less work because of it is no reason to stop")
        #expect(watch.pass(clients: 50, busy: 0.3) == .none)
        #expect(watch.pass(clients: 50, busy: 0.4) == .none)
    }

    @Test func aCoreWithFewClientsIsBusyAllTheSame() {
        var watch = Watch()
        for (busy, isBusy) in [(0.4, false), (0.6, true), (0.4, true), (0.3, false)] {
            #expect(watch.pass(clients: 2, busy: busy) == .none)
            #expect(watch.pacing.isBusy == isBusy)
        }
    }

    /// 50,000 receives a second, with so many commands each.
    @Test(arguments: [(1, 0.6, true), (4, 0.6, false), (4, 0.9, false), (16, 0.6, true)])
    func pipelinesWaitOnlyUnderHighLoad(depth: Int, busy: Double, waits: Bool) {
        var watch = Watch()
        for request in 0..<500 {
            watch.pacing.noteReceived(from: SocketID(slot: UInt32(request % 50), generation: 1))
        }
        watch.pacing.choose(
            at: watch.now.advanced(byMillis: 10), usedNanos: UInt64(busy * 10_000_000), wakeUps: 0,
            commands: UInt64(500 * depth), microsMax: 50)
        #expect((watch.pacing.chosen != .none) == waits)
    }

    @Test func oneBusyClientAmongQuietOnesIsNotKeptWaiting() {
        var watch = Watch()
        #expect(watch.pass(clients: 12, times: 1, alone: 1000, busy: 0.9) == .none)
    }

    @Test func waitsAreShorterWhileOtherCoresAsk() {
        var watch = Watch()
        #expect(watch.pass(clients: 50, busy: 0.9, wakeUps: 1).micros == 25, "another core asked")
        #expect(watch.pass(clients: 50, busy: 0.9, wakeUps: 1).micros == 25, "and may do so again")
        #expect(watch.pass(clients: 50, busy: 0.9, wakeUps: 1, epochs: 100).micros == 50, "it has gone")
        #expect(watch.pass(clients: 50, busy: 0.9, wakeUps: 1, microsMax: 0) == .none, "switched off")
    }
}
