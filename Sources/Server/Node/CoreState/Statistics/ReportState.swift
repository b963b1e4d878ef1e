import Admin
import Bounds
import Caching
import Compression
import Hooks
import KeyGroups
import Persistence
import Reactor
import Replication
import Synchronization

/// One core's report for Admin, and those of its other features, which Admin does not know.
package final class CoreAnswer: Sendable {
    package let report: CoreReport
    package let snapshotBytes: (held: Int, peak: Int)
    package let aof: AOFReport
    package let replication: ReplicationReport
    package let caching: CachingReport
    package let compression: CompressionReport
    /// Nil unless asked for.
    package let keyGroups: CoreGroupReport?

    package init(
        report: CoreReport, snapshotBytes: (held: Int, peak: Int), aof: AOFReport,
        replication: ReplicationReport,
        caching: CachingReport, compression: CompressionReport, keyGroups: CoreGroupReport?
    ) {
        (self.report, self.snapshotBytes, self.aof, self.replication) = (
            report, snapshotBytes, aof, replication
        )
        (self.caching, self.compression, self.keyGroups) = (caching, compression, keyGroups)
    }
}

/// The answer that a core leaves for others while it sleeps, so that the next INFO need not wake it. Waking a core costs several times as
/// much as its answer, which cannot change before it wakes.
package final class SleeperReport: Sendable {
    /// Some fields count time, such as the average TTL.
    package static var ageMillisMax: UInt64 { Bound.fixed(100, .reporting) }

    package let answer = Mutex<(answer: CoreAnswer, at: Instant)?>(nil)
}

/// What a core keeps between reports. Lives on that core.
package struct ReportState {
    /// What takes a visit to every connection.
    package struct ClientCounts {
        package var (inputBufferMax, outputBufferMax) = (0, 0)
        package var (monitors, replicas, subscribers, paused) = (0, 0, 0, 0)
        package var watching = (clients: 0, keys: 0)
    }

    package typealias Reader = (inout CoreState, [CoreAnswer]) -> Void

    /// So many connections are counted for every report. With more, a count is reused for this long for each of them.
    package static var connectionsCountedMax: Int { Bound.fixed(128, .reporting) }
    package static var reuseNanosPerConnection: UInt64 { Bound.fixed(20_000, .reporting) }

    package var clients = ClientCounts()
    package var nextClientCount = Instant.past
    /// The latest question to other cores, which further reports share until it leaves. `stamp` has the core's counts of turns and of
    /// messages sent when it was asked.
    package private(set) var question: (needs: ReportNeeds, stamp: (UInt64, UInt64))?
    private var questionCount = 0
    /// Those who wait for the answers, by the question's number. Each has a place in its connection's `ReplyOrder`.
    private var readers: [Int: [Reader]] = [:]
    /// Another core has asked in this turn, so this one leaves a `SleeperReport`.
    package var wasAsked = false

    package mutating func open(needs: ReportNeeds, stamp: (UInt64, UInt64)) -> Int {
        (question, questionCount) = ((needs, stamp), questionCount + 1)
        return questionCount
    }

    package mutating func addReader(_ reader: @escaping Reader) {
        readers[questionCount, default: []].append(reader)
    }

    package mutating func close(_ number: Int) -> [Reader] {
        if number == questionCount { question = nil }
        return readers.removeValue(forKey: number) ?? []
    }
}

extension Core where Ring: ~Copyable {
    /// Takes the place of a turn's sleep after the core has answered for a report.
    @inline(never)
    mutating func sleepBehindReport() {
        state.control.reports.wasAsked = false
        guard state.base.tuning.slowTurnNanos == 0 else { return enterKernelTimed() }
        let (deadline, shown) = (state.deadlineOfSleep(), state.base.node.sleeperReports[state.base.id.index])
        // What the first core says of the journal changes with the other cores' writes.
        let followsJournal =
            state.base.id == .first
            && (state.own.effects.isOn || state.replication.hasStream || state.replication.isReplica)
        guard deadline != .past, state.base.office.isEmpty, !followsJournal, !state.writesAOF else {
            return ring.turn(until: deadline, into: &events)
        }
        let (answer, instant) = (
            state.controlPlane.coreAnswer(needs: .allCores, on: &state), state.base.instant
        )
        shown.answer.withLock { $0 = (answer, instant) }
        ring.turn(until: deadline, into: &events)
        shown.answer.withLock { $0 = nil }
    }
}
