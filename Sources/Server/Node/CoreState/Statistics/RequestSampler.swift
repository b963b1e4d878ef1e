import Bounds
import Hooks
import Reactor
import Service
import Wire

/// Follows a random sample of what a core receives, until the replies are sent. Lives on that core.
struct RequestSampler {
    /// The requests of one receive.
    struct Sample {
        enum Stage {
            /// Some are still in the query buffer.
            case queued
            /// Replies before this ticket are awaited.
            case running(until: UInt32)
            /// The replies leave with the next send.
            case answered
        }

        let client: SocketID
        let arrival: Instant
        /// So many of them came in earlier writes, evenly over so long a time before `arrival`.
        let earlier: (count: Int, nanos: UInt64)
        /// With those of the receives that were not sampled.
        let requestCount: Int
        /// Bytes that have come behind them, and had to wait too.
        var laterBytes = 0
        var stage = Stage.queued
    }

    /// A sample costs a system call. So `interval` grows up to this while samples come closer than `gapNanos`, and shrinks when they are rarer.
    private static var intervalMax: UInt64 { Bound.fixed(64, .reporting) }
    private static var gapNanos: UInt64 { Bound.fixed(10_000_000, .reporting) }
    /// A stall is noticed if it lasts this long after a sample, and `lateNanosMin` more.
    private static var watchNanos: UInt64 { Bound.fixed(30_000_000, .reporting) }
    private static var lateNanosMin: UInt64 { Bound.fixed(5_000_000, .reporting) }
    private static var stallSamplesMax: Int { Bound.fixed(64, .reporting) }
    /// While so many are under way, no more begin.
    static var samplesMax: Int { Bound.fixed(1024, .reporting) }

    var receivesLeft: UInt64 = 1
    /// One receive in so many is sampled, on average.
    private var interval: UInt64 = 1
    private var lastSampleAt = Instant.past
    var samples: [Sample] = []
    /// Of the previous turn.
    var turn = (began: Instant.past, cycles: UInt64(0))
    /// While requests come, the core sleeps no longer than this. So it knows that it was held up if it wakes later.
    private(set) var wakesBy: Instant?
    /// The latest time in which the core did not get to run.
    private var stall = (from: Instant.past, to: Instant.past)
    private var stallSamplesLeft = 0
    private var randomState: UInt64 = 0x9E37_79B9_7F4A_7C15

    init() { samples.reserveCapacity(16) }

    /// At the beginning of each turn.
    @inline(__always)
    mutating func beginTurn(at instant: Instant) {
        if let wakesBy, instant >= wakesBy { endWatch(at: instant, due: wakesBy) }
    }

    /// The receives that follow a stall are few, and may hold most requests. So `stallSamplesMax` of them are sampled one by one.
    @inline(never)
    private mutating func endWatch(at instant: Instant, due: Instant) {
        wakesBy = nil
        guard instant.nanoseconds(since: due) > Self.lateNanosMin else { return }
        (stall, receivesLeft, stallSamplesLeft) = ((turn.began, instant), 1, Self.stallSamplesMax)
    }

    /// Chooses the next receive to sample. Returns how many receives the present one stands for.
    private mutating func drawNext(at time: Instant) -> Int {
        let (weight, gap) = (interval, time.nanoseconds(since: exchange(&lastSampleAt, with: time)))
        if gap < Self.gapNanos { interval = min(interval + 1, Self.intervalMax) }
        if gap >= 2 * Self.gapNanos { interval = max(1, interval * Self.gapNanos / gap) }
        receivesLeft = 1 + random() % (2 * interval - 1)
        return Int(weight)
    }

    private mutating func random() -> UInt64 {
        randomState = randomState &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return randomState >> 24
    }

    /// About how many RESP requests begin in received bytes, judged by their start. A stalled core finds many in one receive, and each
    /// has waited.
    static func requestCount(in bytes: RawSpan) -> Int {
        var (later, index) = (0, 1)
        let end = min(bytes.byteCount, 512)
        while index < end {
            // Most words have no asterisk.
            if index &+ 8 <= end, case let word = bytes.word(at: index) ^ 0x2A2A_2A2A_2A2A_2A2A,
                (word &- 0x0101_0101_0101_0101) & ~word & 0x8080_8080_8080_8080 == 0
            {
                index &+= 8
                continue
            }
            if bytes.byte(at: index) == UInt8(ascii: "*"), bytes.byte(at: index - 1) == 10 {
                later += 1
                if later == 4 { return (later * bytes.byteCount + index / 2) / index }
            }
            index += 1
        }
        return 1 + later * bytes.byteCount / index
    }

    // MARK: A sample's way

    /// - Parameter realTime: `instant` is when the turn began, and this is now.
    @inline(never)
    mutating func begin(
        of connection: inout Connection, _ bytes: RawSpan, inTurnOf instant: Instant, at realTime: Instant
    ) {
        let followsStall = instant.nanoseconds(since: stall.to) < Self.lateNanosMin
        var weight = 1
        if followsStall, stallSamplesLeft > 0 {
            (receivesLeft, stallSamplesLeft) = (1, stallSamplesLeft - 1)
        } else {
            weight = drawNext(at: instant)
        }
        wakesBy = instant.advanced(byNanoseconds: Self.watchNanos)
        guard samples.count < Self.samplesMax, connection.flags.isDisjoint(with: .replicationLink) else {
            return
        }
        let turnNanos = UInt64(Cycles.micros(turn.cycles) * 1000)
        let (sinceLast, passed) = (
            instant.nanoseconds(since: turn.began), realTime.nanoseconds(since: instant)
        )
        let record =
            connection.flags.contains(.unixSocket) ? nil : ArrivalTime.Record(of: connection.descriptor)
        let (count, gapNanos) = (Self.requestCount(in: bytes), sinceLast - min(sinceLast, turnNanos))
        let waited = ArrivalTime.waitedNanos(
            turnNanos: turnNanos, gapNanos: gapNanos,
            silenceNanos: record.map { $0.silenceNanos - min($0.silenceNanos, passed) }, isAlone: count == 1,
            random: random())
        // TCP knows only when the last request came. A pipeline came with it. Each write beyond the receives so far is a request that came
        // earlier, while the core did not read. After a stall, such writes may fill several receives.
        let writes = record?.writeCount ?? connection.receiveCount
        let unseen = max(0, Int(Int16(bitPattern: writes &- connection.receiveCount)))
        let earlierCount = min(unseen, count - 1)
        connection.receiveCount = writes &- UInt16(followsStall ? unseen - earlierCount : 0)
        let awayNanos =
            followsStall
            ? instant.nanoseconds(since: stall.from)
            : ArrivalTime.busyNanos(turnNanos: turnNanos, gapNanos: gapNanos)
        // They may all be the answer to the last reply.
        let unreadNanos = min(awayNanos, record?.sinceReplyNanos ?? 0)
        samples.append(
            Sample(
                client: connection.socket,
                arrival: Instant(nanoseconds: instant.nanoseconds - min(instant.nanoseconds, waited)),
                earlier: (earlierCount * weight, unreadNanos - min(unreadNanos, waited)),
                requestCount: count * weight))
    }

    /// More bytes have come for a connection whose query buffer is not empty.
    @inline(never)
    mutating func noteLater(byteCount: Int, of client: SocketID) {
        for position in samples.indices where samples[position].client == client {
            samples[position].laterBytes += byteCount
        }
    }

    /// Before the turn's sends. Waits that a client has asked for, or causes by not reading, end a sample without a result.
    @inline(never)
    mutating func advance(_ connections: borrowing ConnectionTable) {
        for position in samples.indices.reversed() {
            let (sample, index) = (samples[position], samples[position].client.index)
            if index.offset < connections.count, let stage = Self.nextStage(of: sample, connections[index]) {
                samples[position].stage = stage
            } else {
                remove(at: position)
            }
        }
    }

    private static func nextStage(of sample: Sample, _ connection: borrowing Connection) -> Sample.Stage? {
        let flags = connection.flags
        guard connection.socket == sample.client, flags.contains(.open), !connection.waitsOpenEnded,
            flags.isDisjoint(with: [.throttled, .hasWaitingReads, .closing, .replicationLink])
        else { return nil }
        var stage = sample.stage
        if case .queued = stage {
            let (buffered, awaitsExec) = (connection.queryBuffer.count, connection.awaitsExec)
            if flags.contains(anyOf: .waiting) && buffered > sample.laterBytes || flags.contains(.executing)
                || awaitsExec
            {
                return .queued
            }
            stage = .running(until: connection.order.nextTicket)
        }
        if case .running(let ticket) = stage, !connection.order.isEmpty,
            Int32(bitPattern: connection.order.headTicket &- ticket) < 0
        {
            return stage
        }
        // Without a reply it was a part of a request, or its client wants none.
        return connection.reply.buffer.isEmpty ? nil : .answered
    }

    /// After the turn's sends. A reply that waits behind an earlier send waits for its reader or the network, so it counts as sent.
    @inline(never)
    mutating func finish(
        _ connections: borrowing ConnectionTable, at realTime: Instant, into latencies: inout RequestLatencies
    ) {
        for position in samples.indices.reversed() {
            let sample = samples[position]
            guard case .answered = sample.stage,
                connections[sample.client.index].flags.contains(.sending)
            else { continue }
            let (nanos, earlier) = (realTime.nanoseconds(since: sample.arrival), sample.earlier)
            latencies.note(nanos: nanos, requests: sample.requestCount - earlier.count)
            let parts = min(16, earlier.count)
            for part in 0..<parts {
                latencies.note(
                    nanos: nanos + earlier.nanos / UInt64(parts + 1) * UInt64(part + 1),
                    requests: (earlier.count + part) / parts)
            }
            remove(at: position)
        }
    }

    private mutating func remove(at position: Int) {
        samples.swapAt(position, samples.count - 1)
        samples.removeLast()
    }
}
