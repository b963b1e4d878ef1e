import Hooks
import Reactor
import Testing

@testable import Node

@Suite struct PostOfficeTests {
    /// One core, and the numbers that it has received. Unchecked: one task at a time uses it.
    private final class Member: @unchecked Sendable {
        var office: PostOffice
        var spare = SpareEnvelopes()
        var received: [Int] = []

        init(_ index: Int, _ grid: MailGrid) { office = PostOffice(id: CoreID(index), grid: grid) }

        func post(_ numbers: Int..., to core: Int) {
            var mail = MailQueue()
            for number in numbers {
                let call = ControlCall(origin: CoreID(0), question: UInt64(number), core: CoreID(0)) { _ in
                    true
                }
                mail.append(.control(call), &spare)
            }
            office.post(&mail, to: CoreID(core))
        }

        func completeFence() { office.completeFence(&spare) }

        /// Begins a fenced turn that sends a number to these cores.
        func announce(_ number: Int, to cores: [Int]) {
            office.needsFence = true
            for core in cores { post(number, to: core) }
        }

        /// Opens what must come before its clients' requests.
        func readDue() {
            guard office.takeInMail() else { return }
            office.orderMail()
            while case .control(let call as ControlCall)? = office.takeDue(&spare) {
                received.append(Int(call.question))
            }
        }

        /// Opens all that it may, beginning with the last sender.
        func read() {
            guard office.takeInMail() else { return }
            office.orderMail()
            for position in (0..<office.senderCount).reversed() {
                let sender = office.sender(position)
                while case .control(let call as ControlCall)? = office.take(from: sender, &spare) {
                    received.append(Int(call.question))
                }
            }
            office.rotateSenders(by: office.senderCount)
        }
    }

    private func members(_ count: Int) -> [Member] {
        let grid = MailGrid(coreCount: count)
        return (0..<count).map { Member($0, grid) }
    }

    /// Whether one order of all numbers agrees with every core's.
    private func haveOneOrder(_ cores: [Member]) -> Bool {
        var followers: [Int: [Int]] = [:]
        var awaited: [Int: Int] = [:]
        for core in cores {
            for number in core.received { awaited[number, default: 0] += 0 }
            for (earlier, later) in zip(core.received, core.received.dropFirst()) {
                followers[earlier, default: []].append(later)
                awaited[later, default: 0] += 1
            }
        }
        var ready = awaited.filter { $0.value == 0 }.map(\.key)
        var placed = 0
        while let number = ready.popLast() {
            placed += 1
            for later in followers[number] ?? [] {
                awaited[later, default: 0] -= 1
                if awaited[later] == 0 { ready.append(later) }
            }
        }
        return placed == awaited.count
    }

    @Test func oneSendersMailKeepsItsOrder() {
        let cores = members(2)
        for number in 0..<3000 {
            cores[0].office.needsFence = number % 7 == 0
            cores[0].post(2 * number, 2 * number + 1, to: 1)
            cores[0].completeFence()
            if number % 100 == 0 { cores[1].read() }
        }
        cores[1].read()
        #expect(cores[1].received == Array(0..<6000))
    }

    @Test func mailBeforeAFenceComesBeforeMailAfterIt() {
        let cores = members(3)
        cores[1].announce(1, to: [2])
        cores[2].read()
        #expect(cores[2].received == [])
        let sleepsOverAnIncompleteFence = cores[2].office.mayFallAsleep()
        #expect(sleepsOverAnIncompleteFence)
        cores[1].completeFence()
        let sleepsOverACompleteOne = cores[2].office.mayFallAsleep()
        #expect(!sleepsOverACompleteOne)
        cores[0].post(2, to: 2)
        cores[2].read()
        #expect(cores[2].received == [1, 2])
    }

    @Test func aFenceCoversWhatEarlierTurnsSentToOtherCores() {
        let cores = members(3)
        cores[0].post(1, to: 2)
        cores[2].readDue()
        #expect(cores[2].received == [])
        cores[0].announce(2, to: [1])
        cores[0].completeFence()
        cores[2].readDue()
        #expect(cores[2].received == [1])
    }

    @Test func aFenceLeavesOtherCoresAlone() {
        let grid = MailGrid(coreCount: 4)
        let sender = Member(1, grid)
        sender.announce(1, to: [2, 3])
        sender.completeFence()
        #expect(grid.inboxes[0].isEmpty && !grid.inboxes[2].isEmpty)
    }

    @Test func theFirstTimeThatIsDrawnForASealedFenceHolds() throws {
        let (clock, stalled, other) = (FenceClock(), Fence(), Fence())
        #expect(stalled.time(from: clock) == nil)
        other.seal()
        let earlier = try #require(other.time(from: clock))
        stalled.seal()
        let time = try #require(stalled.time(from: clock))
        #expect(time > earlier)
        clock.raise(toMillis: 5)
        #expect(stalled.time(from: clock) == time && clock.draw() > Fence.time(atMillis: 5))
    }

    /// Senders are interrupted between any two envelopes, and before their fence.
    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func allCoresOpenFencedMailInOneOrder(seed: UInt64) {
        var random = SimulatedRandom(seed: seed)
        let cores = members(5)
        var turns: [(number: Int, recipients: [Int])?] = Array(repeating: nil, count: cores.count)
        var sent = 0
        for step in 0..<2000 {
            let index = random.below(cores.count)
            if var turn = turns[index] {
                if let recipient = turn.recipients.popLast() {
                    cores[index].announce(turn.number, to: [recipient])
                    sent += 1
                    turns[index] = turn
                } else {
                    cores[index].completeFence()
                    turns[index] = nil
                }
            } else if random.once(in: 2) {
                cores[index].read()
            } else {
                turns[index] = (
                    step, Array(cores.indices.shuffled(using: &random).prefix(2 + random.below(3)))
                )
            }
        }
        for core in cores { core.completeFence() }
        for core in cores { core.read() }
        #expect(cores.reduce(0) { $0 + $1.received.count } == sent)
        #expect(haveOneOrder(cores))
    }

    @Test func theyDoSoOnThreadsToo() async {
        let (cores, turnCount) = (members(4), 5000)
        await withTaskGroup { group in
            for (index, core) in cores.enumerated() {
                group.addTask {
                    var random = SimulatedRandom(seed: UInt64(index + 1))
                    for turn in 0..<turnCount {
                        core.announce(4 * turn + index, to: Array((0..<4).shuffled(using: &random).prefix(3)))
                        core.completeFence()
                        core.read()
                        if turn % 64 == 0 { await Task.yield() }
                    }
                }
            }
        }
        for core in cores { core.read() }
        #expect(cores.reduce(0) { $0 + $1.received.count } == 4 * 3 * turnCount)
        #expect(haveOneOrder(cores))
    }
}
