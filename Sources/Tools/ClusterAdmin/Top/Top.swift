import Glibc
import Reactor
import Service
import Wire

/// `coronet top`: a live view of a cluster, or of one node with its replicas. It uses only RESP commands.
package enum Top {
    /// Each has a thread and a connection. Further nodes are not shown.
    static let nodesMax = 1000

    /// Returns when the user quits. With `once`, or without a terminal, it prints one view.
    package static func run(
        _ node: NodeAddress, intervalMillis: UInt64, once: Bool, say: (String) -> Void,
        makeClient: @escaping @Sendable () -> AdminClient
    ) throws {
        let isLive = !once && TopScreen.isAvailable
        // Before any thread starts. A signal must not leave the terminal in raw mode.
        if isLive { Signals.block() }
        let poller = try TopPoller(seed: node, intervalMillis: intervalMillis, makeClient: makeClient)
        guard !isLive else { return show(poller) }
        // Rates need two readings of each node; a node that fails counts as done.
        while !poller.current.isComplete { usleep(20_000) }
        var table = poller.current
        if isatty(1) == 1 { table.width = TopScreen().size.columns }
        for line in table.lines { say(line.text) }
    }

    private static func show(_ poller: TopPoller) {
        let screen = TopScreen()
        screen.enter()
        defer { screen.leave() }
        var top = 0
        while Signals.next(withinNanos: 0) == .nothing {
            var table = poller.current
            table.width = screen.size.columns
            let (lines, height) = (table.lines, max(1, screen.size.rows - 1))
            top = max(0, min(top, lines.count - height))
            let visible = lines[top...].prefix(height)
            let blank = Array(repeating: TopTable.Line(text: ""), count: height - visible.count)
            let position = "   up/down scroll   lines \(top + 1)-\(top + visible.count) of \(lines.count)"
            screen.draw(
                visible + blank + [TopTable.Line(text: "q quit" + (lines.count > height ? position : ""))])
            for key in screen.keys(withinMillis: 250) {
                switch key {
                case .quit: return
                case .scroll(let lines): top += lines
                case .page(let pages): top += pages * height
                case .suspend:
                    screen.leave()
                    kill(0, SIGTSTP)
                    screen.enter()
                }
            }
        }
    }
}
