import Testing

@testable import Node

@Suite struct PostOfficeTests {
    private func message(_ number: Int) -> Message {
        .control(ControlCall(origin: CoreID(0), round: UInt64(number), core: CoreID(0)) { _ in true })
    }

    private func take(_ count: Int = .max, from sender: Int, at office: inout PostOffice) -> [Int] {
        var numbers: [Int] = []
        while numbers.count < count, case .control(let call)? = office.take(from: CoreID(sender)) {
            numbers.append(Int(call.round))
        }
        return numbers
    }

    @Test func aFullMailboxLosesAndReordersNothing() {
        let grid = MailGrid(coreCount: 2)
        var sender = PostOffice(id: CoreID(0), grid: grid)
        var recipient = PostOffice(id: CoreID(1), grid: grid)
        let count = 3 * MailGrid.capacity(coreCount: 2)
        var received: [Int] = []
        for number in 0..<count {
            sender.post([message(2 * number), message(2 * number + 1)], to: CoreID(1), stamp: 0)
            if number % 2 == 0 { received += take(1, from: 0, at: &recipient) }
        }
        received += take(from: 0, at: &recipient)
        #expect(received == Array(0..<2 * count))
    }

    @Test func mailBeforeAFenceComesBeforeMailAfterIt() {
        let grid = MailGrid(coreCount: 3)
        var reader = PostOffice(id: CoreID(0), grid: grid)
        var writer = PostOffice(id: CoreID(1), grid: grid)
        var owner = PostOffice(id: CoreID(2), grid: grid)
        writer.needsFence = true
        writer.post([message(1)], to: CoreID(2), stamp: 0)
        let early = take(from: 1, at: &owner)
        #expect(early == [])
        writer.completeFence()
        let stamp = reader.stamp
        reader.post([message(2)], to: CoreID(2), stamp: stamp)
        let received = take(from: 0, at: &owner)
        #expect(received == [1, 2])
    }
}
