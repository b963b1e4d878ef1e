import BasicContainers
import Hooks
import Keyspace
import Reactor
import Wire

/// A client that said MONITOR. Every core knows all of them.
struct Monitor: Equatable, Sendable {
    let core: CoreID
    let socket: SocketID
}

/// Lines for the monitors of another core. Owned by one core at a time, like a batch.
final class MonitorMail: @unchecked Sendable {
    let origin: CoreID
    let recipient: CoreID
    var lines = ByteBuffer()

    init(origin: CoreID, recipient: CoreID) {
        self.origin = origin
        self.recipient = recipient
    }
}

/// What a core has to show to the monitors of the others. Lives on one core.
///
/// At most one mail is under way to each core; what is executed meanwhile waits here. So the lines keep their order
/// and a core that is slow to take them does not fill its mailbox with them. Bound: `waitingMax` bytes for each
/// core; lines beyond it are lost and counted.
struct MonitorFeeds: ~Copyable {
    static let waitingMax = 16 << 20

    struct Feed: ~Copyable {
        /// How many monitors the core has.
        var monitors = 0
        var waiting = ByteBuffer()
        var isUnderWay = false

        /// A monitor has gone; the next one sees nothing from before its time.
        mutating func leave() {
            monitors -= 1
            if monitors == 0 { waiting = ByteBuffer() }
        }
    }

    var byCore = UniqueArray<Feed>()
    /// The indices of the feeds that have monitors.
    private(set) var watched: [Int] = []
    var clock = MonitorClock()

    init(coreCount: Int) {
        for _ in 0..<coreCount { byCore.append(Feed()) }
    }

    mutating func addMonitor(on core: CoreID) {
        byCore[core.index].monitors += 1
        if byCore[core.index].monitors == 1 { watched.append(core.index) }
    }

    mutating func removeMonitor(on core: CoreID) {
        byCore[core.index].leave()
        if byCore[core.index].monitors == 0 { watched.removeAll { $0 == core.index } }
    }

    /// Adds a line for the monitors of other cores; not where too many wait already.
    mutating func add(_ line: RawSpan) {
        for index in watched {
            guard byCore[index].waiting.count + line.byteCount <= Self.waitingMax else { continue }
            byCore[index].waiting.append(line)
        }
    }
}

/// Microseconds since 1970, made of the turn's two clocks: milliseconds of the wall, nanoseconds of the other.
struct MonitorClock {
    private var offset: Int64 = 0

    /// The time of the turn. Steps only when the wall clock has, or behind a slow command.
    mutating func micros(_ now: UnixMillis, _ instant: Instant) -> Int64 {
        let monotonic = Int64(instant.nanoseconds / 1000)
        if abs((monotonic + offset) / 1000 - now.rawValue) > 1 { offset = now.rawValue * 1000 - monotonic }
        return monotonic + offset
    }
}
