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
            /// The replies leave with the next send. `couldSend` is false while an earlier send is in flight.
            case answered(couldSend: Bool)
        }

        let client: SocketID
        let arrival: Instant
        let requestCount: Int
        /// The connection's `receivedBytes` behind them.
        let end: UInt32
        var stage = Stage.queued
    }

    /// One receive in so many is sampled, on average. A sample costs a system call.
    static var interval: UInt64 { 32 }
    /// While so many are under way, no more begin.
    static var samplesMax: Int { 1024 }

    var receivesLeft = interval
    var samples: [Sample] = []
    /// Of the previous turn.
    var turn = (began: Instant.past, cycles: UInt64(0))
    private var randomState: UInt64 = 0x9E37_79B9_7F4A_7C15

    init() { samples.reserveCapacity(16) }

    mutating func random() -> UInt64 {
        randomState = randomState &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return randomState >> 24
    }

    /// About how many RESP requests begin in received bytes, judged by their start. A stalled core finds many in one receive, and each
    /// has waited.
    static func requestCount(in bytes: RawSpan) -> Int {
        let looked = min(bytes.byteCount, 512)
        var later = 0
        for index in 1..<max(1, looked)
        where bytes.byte(at: index) == UInt8(ascii: "*") && bytes.byte(at: index - 1) == 10 {
            later += 1
        }
        return 1 + later * bytes.byteCount / max(1, looked)
    }
}

extension CoreState {
    /// - Parameter realTime: `instant` is when the turn began, and this is now.
    @inline(never)
    mutating func beginSample(of index: ConnectionIndex, _ bytes: RawSpan, at realTime: Instant) {
        sampler.receivesLeft = 1 + sampler.random() % (2 * RequestSampler.interval - 1)
        guard sampler.samples.count < RequestSampler.samplesMax,
            connections[index].flags.isDisjoint(with: .replicationLink)
        else { return }
        let turnNanos = UInt64(Cycles.micros(sampler.turn.cycles) * 1000)
        let (sinceLast, passed) = (
            instant.nanoseconds(since: sampler.turn.began), realTime.nanoseconds(since: instant)
        )
        let silence =
            connections[index].flags.contains(.unixSocket)
            ? nil : ArrivalTime.silenceNanos(of: connections[index].descriptor)
        let count = RequestSampler.requestCount(in: bytes)
        let waited = ArrivalTime.waitedNanos(
            turnNanos: turnNanos, gapNanos: sinceLast - min(sinceLast, turnNanos),
            silenceNanos: silence.map { $0 - min($0, passed) },
            isLast: count == 1, random: sampler.random())
        sampler.samples.append(
            .init(
                client: connections[index].socket,
                arrival: Instant(nanoseconds: instant.nanoseconds - min(instant.nanoseconds, waited)),
                requestCount: count, end: connections[index].receivedBytes))
    }

    /// Before the turn's sends. Waits that a client has asked for, or causes by not reading, end a sample without a result.
    @inline(never)
    mutating func advanceSamples() {
        for position in sampler.samples.indices.reversed() {
            let sample = sampler.samples[position]
            if isCurrent(sample.client), let stage = nextStage(of: sample) {
                sampler.samples[position].stage = stage
            } else {
                removeSample(at: position)
            }
        }
    }

    private func nextStage(of sample: RequestSampler.Sample) -> RequestSampler.Sample.Stage? {
        let (index, flags) = (sample.client.index, connections[sample.client.index].flags)
        guard !connections[index].waitsOpenEnded,
            flags.isDisjoint(with: [.throttled, .hasWaitingReads, .closing, .replicationLink])
        else { return nil }
        var stage = sample.stage
        if case .queued = stage {
            let later = Int(connections[index].receivedBytes &- sample.end)
            let isWaiting = flags.contains(anyOf: .waiting)
            if isWaiting && connections[index].carry.count > later || flags.contains(.executing)
                || connections[index].awaitsExec
            {
                return .queued
            }
            stage = .running(until: connections[index].order.nextTicket)
        }
        if case .running(let ticket) = stage, !connections[index].order.isEmpty,
            Int32(bitPattern: connections[index].order.headTicket &- ticket) < 0
        {
            return stage
        }
        // Without a reply it was a part of a request, or its client wants none.
        return connections[index].reply.buffer.isEmpty ? nil : .answered(couldSend: !flags.contains(.sending))
    }

    /// After the turn's sends.
    @inline(never)
    mutating func finishSamples(at realTime: Instant) {
        for position in sampler.samples.indices.reversed() {
            let sample = sampler.samples[position]
            guard case .answered(couldSend: true) = sample.stage,
                connections[sample.client.index].flags.contains(.sending)
            else { continue }
            statistics.requests.note(
                nanos: realTime.nanoseconds(since: sample.arrival), requests: sample.requestCount)
            removeSample(at: position)
        }
    }

    private mutating func removeSample(at position: Int) {
        sampler.samples.swapAt(position, sampler.samples.count - 1)
        sampler.samples.removeLast()
    }
}
