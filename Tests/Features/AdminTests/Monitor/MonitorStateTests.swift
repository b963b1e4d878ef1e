import Admin
import Commands
import Hooks
import Keyspace
import Reactor
import Testing
import Wire

private func request(_ words: [String]) -> RequestCopy {
    var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
    for word in words {
        ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
        bytes += word.utf8
    }
    return RequestCopy(bytes: bytes, ranges: ranges)
}

extension MonitorState {
    fileprivate mutating func showGet(_ key: String) {
        let copy = request(["GET", key])
        let moment = Moment(now: UnixMillis(rawValue: 1000), instant: Instant(nanoseconds: 0))
        show(.get, copy.arguments, in: DatabaseIndex(number: 0), from: "lua", at: moment)
    }

    /// Ends a turn. Returns what its monitors were sent, and its mail.
    fileprivate mutating func flush() -> (text: String, mail: [MonitorMessage]) {
        beforeFlush()
        var (text, mail) = ("", [MonitorMessage]())
        while let action = actions.next() {
            if case .push(_, let bytes) = action { text += String(decoding: bytes, as: UTF8.self) }
            if case .send(let message, _) = action { mail.append(message) }
        }
        return (text, mail)
    }
}

@Suite struct MonitorStateTests {
    /// Two cores, with a monitor on the second.
    private func cores() -> (MonitorState, MonitorState) {
        var cores = (0..<2).map { MonitorState(core: CoreID($0), coreCount: 2) }
        for index in cores.indices { cores[index].add(Monitor(core: CoreID(1), client: .none)) }
        return (cores[0], cores[1])
    }

    private func line(_ key: String) -> String { "+1.000000 [0 lua] \"GET\" \"\(key)\"\r\n" }

    @Test func linesWaitUntilTheEarlierOnesAreShown() {
        var (sender, recipient) = cores()
        sender.showGet("a")
        let first = sender.flush()
        sender.showGet("b")
        sender.showGet("c")
        let early = sender.flush()
        #expect(first.text.isEmpty && first.mail.count == 1 && early.mail.isEmpty)
        for message in first.mail { recipient.receive(message) }
        let shown = recipient.flush()
        for message in shown.mail { sender.receive(message) }
        for message in sender.flush().mail { recipient.receive(message) }
        let rest = recipient.flush()
        #expect(shown.text == line("a") && rest.text == line("b") + line("c"))
    }

    @Test func aNewMonitorSeesNothingOfItsPredecessorsTime() {
        var (sender, recipient) = cores()
        sender.showGet("a")
        recipient.clientClosed(.none)
        for message in recipient.flush().mail { sender.receive(message) }
        #expect(sender.isEmpty && recipient.isEmpty)
        sender.add(Monitor(core: CoreID(1), client: .none))
        let turn = sender.flush()
        #expect(turn.mail.isEmpty)
    }

    @Test func administrativeCommandsAreHidden() {
        let shown = [["GET", "a"], ["CONFIG", "GET", "port"], ["NOSUCH"]].map { words in
            let copy = request(words)
            return MonitorState.shows(copy.arguments)
        }
        #expect(shown == [true, false, false])
    }
}
