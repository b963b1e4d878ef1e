import CommandSpecs
import Hooks
import Keyspace
import Reactor
import Wire

/// A client that has sent MONITOR.
package struct Monitor: Equatable, Sendable {
    let core: CoreID
    package let client: ClientID

    package init(core: CoreID, client: ClientID) { (self.core, self.client) = (core, client) }
}

package enum MonitorMessage: Sendable {
    case remove(Monitor)
    /// For the recipient's monitors.
    case lines([UInt8], from: CoreID)
    /// The sender has passed the lines on, and takes more.
    case shown(by: CoreID)
}

/// All monitors of the node, as one core knows them. Lives on that core.
///
/// A command is shown once, by the core that received it, to the monitors of all cores. At most one message with lines is under way to
/// each core, and later lines wait here. So they keep their order, and a slow core's mailbox does not fill up with them.
package struct MonitorState {
    /// The lines for another core.
    private struct Feed {
        var monitorCount = 0
        var waiting: [UInt8] = []
        var isUnderWay = false
    }

    /// Lines beyond this, for one core, are dropped.
    static let waitingBytesMax = 16 << 20

    package var actions = Actions<MonitorMessage, Never>()
    /// Stored, because every request tests it.
    package private(set) var isEmpty = true
    private let core: CoreID
    private var monitors: [Monitor] = []
    /// By core.
    private var feeds: [Feed]
    /// The indices of the feeds that have monitors.
    private var watched: [Int] = []
    private var clock = MonitorClock()

    package init(core: CoreID, coreCount: Int) {
        self.core = core
        feeds = Array(repeating: Feed(), count: coreCount)
    }

    package var count: Int { monitors.count }

    /// Called on every core before MONITOR replies.
    package mutating func add(_ monitor: Monitor) {
        monitors.append(monitor)
        isEmpty = false
        guard monitor.core != core else { return }
        feeds[monitor.core.index].monitorCount += 1
        if feeds[monitor.core.index].monitorCount == 1 { watched.append(monitor.core.index) }
    }

    /// A client of this core stops monitoring: here at once, on other cores with the next mail.
    package mutating func clientClosed(_ client: ClientID) {
        let monitor = Monitor(core: core, client: client)
        remove(monitor)
        for index in feeds.indices where index != core.index {
            actions.append(.send(.remove(monitor), to: CoreID(index)))
        }
    }

    /// Monitors see neither administrative commands nor requests that name no command.
    package static func shows(_ arguments: Arguments) -> Bool {
        var refusal = ReplyWriter(version: .v2)
        let spec: CommandSpec
        switch CommandTable.resolve(arguments, reply: &refusal) {
        case .command(let id): spec = CommandTable.spec(of: id)
        case .subcommand(_, let id): spec = CommandTable.spec(of: id)
        case .refused: return false
        }
        return spec.flags.isDisjoint(with: [.admin, .skipMonitor])
    }

    /// Shows a command to this core's monitors, and queues it for the others.
    package mutating func show(
        _ command: CommandID, _ arguments: Arguments, in database: DatabaseIndex, from address: String,
        at moment: Moment
    ) {
        let text = MonitorLine.text(
            micros: clock.micros(moment.now, moment.instant), database: database.number, address: address,
            arguments,
            isRedacted: Secrets(of: command, arguments).contains)
        let line = text.bytes.copied()
        push(line)
        for index in watched where feeds[index].waiting.count + line.count <= Self.waitingBytesMax {
            feeds[index].waiting += line
        }
    }

    /// Sends other cores the lines that wait for them.
    package mutating func beforeFlush() {
        for index in watched where !feeds[index].isUnderWay && !feeds[index].waiting.isEmpty {
            actions.append(.send(.lines(feeds[index].waiting, from: core), to: CoreID(index)))
            (feeds[index].waiting, feeds[index].isUnderWay) = ([], true)
        }
    }

    package mutating func receive(_ message: MonitorMessage) {
        switch message {
        case .remove(let monitor): remove(monitor)
        case .lines(let lines, let sender):
            push(lines)
            actions.append(.send(.shown(by: core), to: sender))
        case .shown(let recipient): feeds[recipient.index].isUnderWay = false
        }
    }

    private mutating func push(_ lines: [UInt8]) {
        for monitor in monitors where monitor.core == core { actions.append(.push(monitor.client, lines)) }
    }

    private mutating func remove(_ monitor: Monitor) {
        guard let place = monitors.firstIndex(of: monitor) else { return }
        monitors.remove(at: place)
        isEmpty = monitors.isEmpty
        guard monitor.core != core else { return }
        let index = monitor.core.index
        feeds[index].monitorCount -= 1
        guard feeds[index].monitorCount == 0 else { return }
        // The next monitor must see nothing from before its time.
        feeds[index].waiting = []
        watched.removeAll { $0 == index }
    }
}

/// Microseconds since 1970, made of the turn's two clocks: milliseconds of the wall, nanoseconds of the other.
private struct MonitorClock {
    private var offset: Int64 = 0

    /// The time of the turn. Steps only when the wall clock has, or behind a slow command.
    mutating func micros(_ now: UnixMillis, _ instant: Instant) -> Int64 {
        let monotonic = Int64(instant.nanoseconds / 1000)
        if abs((monotonic + offset) / 1000 - now.rawValue) > 1 { offset = now.rawValue * 1000 - monotonic }
        return monotonic + offset
    }
}
