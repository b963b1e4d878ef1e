import Hooks
import Testing

@Suite struct ActionsTests {
    @Test func actionsAddedWhileOthersAreCarriedOutComeLast() {
        var actions = Actions<Int, Int>()
        for number in 0..<3 { actions.request(number) }
        var seen: [Int] = []
        while case .request(let number) = actions.next() {
            seen.append(number)
            if number < 3 { actions.request(number + 10) }
        }
        #expect(seen == [0, 1, 2, 10, 11, 12])
        #expect(actions.isEmpty)
    }
}
