import Commands
import Reactor
import Synchronization
import Wire

/// All that a replay owns besides its ring. It does not know the ring: `ReplayCore` opens, sends and closes what it lists.
///
///     recording ─▶ line, once it is due ─▶ its client's track ─▶ connection ─▶ reply ─▶ tally, comparison
struct Replay: ~Copyable {
    /// The recording is read no further while so many requests, or bytes of them, are unanswered. Without pacing the window is small,
    /// since it is how far one client can get ahead of another.
    static var pacedWindow: Int { 65_536 }
    static var unpacedWindow: Int { 2048 }
    /// A comparison keeps the faster server's replies.
    static var comparedWindow: Int { 32 }
    static var windowBytes: Int { 16 << 20 }

    let options: BenchOptions
    let own: ReplayOptions
    let board: RunBoard
    let greeting: [UInt8]
    let compares: Bool
    var now = Instant.past
    var tally = Tally()
    var report = ReplayReport()
    var failure: OptionError?

    // MARK: The recording
    var recording: Recording
    /// Has been read, and is not sent yet, if `hasLine`.
    private var line = MonitorLine()
    private var hasLine = false
    private(set) var hasEnded = false
    /// The last turn has stopped reading only so that replies are not kept waiting.
    private var hasMoreAtOnce = false
    /// The time of the first line, and when that was due.
    private var origin: (micros: UInt64, instant: Instant)?
    private(set) var due = Instant.past
    var commands = ReplayedCommands()

    // MARK: Clients
    var clients: [ReplayClient] = []
    var clientsByName: [UInt64: ReplayClient] = [:]
    /// Where the search for a client whose connections can be taken goes on.
    var clientCursor = 0
    var lastClient: ReplayClient?
    /// No other client goes on before all requests are settled.
    var holdsOthers = false
    /// Those that are being sent, with the recorded times of their first commands, oldest first.
    var transactions: [(client: ReplayClient, micros: UInt64)] = []
    /// Requests that are neither answered nor blocked, and their bytes.
    var unsettled = 0
    var unsettledBytes = 0
    var lastProgress = Instant.past
    /// Those that have a `cutAt`.
    var overdue: [ReplayTrack] = []
    var blockedCount = 0
    var answered: UInt64 = 0
    var slowest: UInt64 = 0
    /// Hashes of the keys that chance or a clock has changed.
    var uncertainKeys: Set<Int> = []
    /// Hashes of the scripts that all primaries have been given.
    var sharedScripts: Set<Int> = []

    // MARK: Servers
    /// The server to compare with is the first.
    private(set) var endpoints: [(name: NodeAddress, address: RemoteAddress)] = []
    private(set) var ownerOfSlot: [Int] = []
    /// The target's endpoints.
    private(set) var primaries: [Int] = []
    private var mapVersion = 0
    var toConnect: [ReplayConnection] = []
    var toSend: [ReplayConnection] = []
    var toEnd: [ReplayConnection] = []
    var toClose: [ReplayConnection] = []

    static func open(_ options: BenchOptions, _ own: ReplayOptions, board: RunBoard) throws(OptionError)
        -> Replay
    {
        var replay = Replay(options, own, board, try Recording.open(own.path))
        if let name = own.compared { replay.endpoints = [(name, try MapSource.address(name))] }
        return replay
    }

    private init(
        _ options: BenchOptions, _ own: ReplayOptions, _ board: RunBoard, _ recording: consuming Recording
    ) {
        self.recording = recording
        self.options = options
        self.own = own
        self.board = board
        greeting = Plan.greeting(options).0
        compares = own.compared != nil
        tally.errorKindsMax = 40
    }

    var isDone: Bool { failure != nil || hasEnded && unsettled == 0 && blockedCount == 0 }

    /// After the events of a turn.
    mutating func advance() {
        takeMap()
        if board.isStopped.load(ordering: .relaxed) { stop() }
        if unsettled == 0 { lastProgress = now }
        if now >= lastProgress.advanced(byMillis: GeneratorState.stallMillis) {
            let silent = clients.lazy.flatMap(\.tracks).first { !$0.sent.isEmpty && !$0.isBlocked }
            let place = silent?.sent.first.map {
                " from \(endpoints[silent?.current?.endpoint ?? 0].name) to line \($0.line)"
            }
            failure = OptionError("no reply for \(GeneratorState.stallMillis / 1000) s\(place ?? "")")
        }
        cutOverdue()
        do { try readOn() } catch { failure = error }
        let shown = board.cores[0]
        shown.answered.store(answered, ordering: .relaxed)
        shown.errors.store(tally.errors, ordering: .relaxed)
        shown.waiting.store(UInt64(unsettled), ordering: .relaxed)
        shown.slowest.max(exchange(&slowest, with: 0), ordering: .relaxed)
    }

    /// Until when the loop may sleep.
    var deadline: Instant {
        if hasMoreAtOnce { return .past }
        var deadline = now.advanced(byMillis: hasLine || hasEnded ? GeneratorState.sleepMillisMax : 1)
        if hasLine, due > now { deadline = min(deadline, due) }
        return overdue.reduce(deadline) { min($0, $1.cutAt ?? $0) }
    }

    private mutating func readOn() throws(OptionError) {
        hasMoreAtOnce = false
        var current = MonitorLine()
        swap(&current, &line)
        defer { swap(&current, &line) }
        for _ in 0..<Self.unpacedWindow {
            guard !hasEnded, failure == nil else { return }
            if !hasLine {
                switch try recording.next(into: &current) {
                case .waiting: return
                case .unreadable: report.noteUnreadable(line: recording.lineNumber)
                case .end(let isCutOff):
                    report.isCutOff = isCutOff
                    endRecording()
                    _ = endAbandonedTransactions(before: .max)
                case .line:
                    if current.sender == .script {
                        report.scriptCommands += 1
                    } else {
                        schedule(at: current.micros)
                    }
                }
                guard hasLine else { continue }
            }
            let window =
                compares ? Self.comparedWindow : own.speed == nil ? Self.unpacedWindow : Self.pacedWindow
            guard due <= now, unsettled < window,
                unsettledBytes < Self.windowBytes, take(current)
            else { return }
            hasLine = false
        }
        hasMoreAtOnce = true
    }

    /// A clock that was set back while it was recorded makes its lines due at once.
    private mutating func schedule(at micros: UInt64) {
        hasLine = true
        if origin == nil { (origin, due, tally.firstMoment) = ((micros, now), now, now.nanoseconds) }
        guard let speed = own.speed, let origin, micros > origin.micros else { return }
        let offset = min(Double(micros - origin.micros) * 1000 / speed, 0x1p62)
        due = max(due, Instant(nanoseconds: origin.instant.nanoseconds + UInt64(offset)))
    }

    /// At Ctrl-C, what has not been sent is dropped.
    private mutating func stop() {
        for track in clients.lazy.flatMap(\.tracks) {
            while let request = track.waiting.first {
                track.waiting.removeFirst()
                settle(request)
            }
        }
        endRecording()
    }

    private mutating func endRecording() {
        guard !hasEnded else { return }
        (hasEnded, hasLine, report.lines) = (true, false, recording.lineNumber)
        for client in clients { for track in client.tracks { watchBlocked(track) } }
    }

    private mutating func takeMap() {
        let version = board.mapVersion.load(ordering: .acquiring)
        guard version != mapVersion else { return }
        mapVersion = version
        let map = board.map.withLock { $0 }
        var indices: [Int] = []
        for (name, address) in zip(map.table.endpoints, map.addresses) {
            let known = endpoints.dropFirst(compares ? 1 : 0).firstIndex { $0.name == name }
            indices.append(known ?? endpoints.count)
            if known == nil { endpoints.append((name, address)) }
        }
        // A node answers for a slot that has no owner.
        ownerOfSlot = map.table.owners.map { indices[$0 == SlotTable.nobody ? 0 : Int($0)] }
        primaries = Set(ownerOfSlot).sorted()
        if compares, map.table.endpoints.contains(endpoints[0].name) {
            failure = OptionError("--compare names the target itself")
        }
    }
}
