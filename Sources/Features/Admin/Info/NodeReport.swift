import Access
import Configuration
import Hooks
import Keyspace
import Service

/// All that INFO shows: what the cores said, and what belongs to the whole process. A plain value, so that the text is
/// a pure function of it.
package struct NodeReport: Sendable {
    /// What belongs to the process, as found when the question was asked.
    package struct Facts: Sendable {
        var nowMicros: Int64 = 0
        package var startedAt = UnixMillis(rawValue: 0)
        package var runID = ""
        var denials: [Denial.Reason: Int] = [:]
        var processID: Int32 = 0
        var isSupervised = false
        var system = ""
        var executable = ""
        var configFile = ""
        package var corePorts: [UInt16] = []
        package var tls: TLSReport?
        /// With the current users.
        var store: SettingsStore?
        var probe = FileProbe()
        var residentBytes = 0
        var machineBytes = 0
        package var usedBytesPeak = 0
        package var usedBytesAtStart = 0
        var processTime = ProcessReport.CPUTime()
        var childrenTime = ProcessReport.CPUTime()
    }

    package var cores: [CoreReport]
    /// The core whose own port was asked: `keyspace` is its own, as that of any node of a cluster.
    package var endpoint: CoreID?
    var settings: Settings
    package var facts: Facts
    package var features = FeatureInfo()

    /// The sum over all cores. Inlined, so that it copies no report: INFO has a hundred such sums.
    @inline(__always)
    func sum<Number: AdditiveArithmetic>(_ value: (CoreReport) -> Number) -> Number {
        var sum = Number.zero
        for index in cores.indices { sum += value(cores[index]) }
        return sum
    }

    /// That of the core where it is largest.
    @inline(__always)
    func largest<Number: Comparable & AdditiveArithmetic>(_ value: (CoreReport) -> Number) -> Number {
        var largest = Number.zero
        for index in cores.indices { largest = max(largest, value(cores[index])) }
        return largest
    }

    /// `used_memory`: everything in the shards, and the connections with their buffers. Not in it: the program, the
    /// rings and their receive buffers, which do not grow with the data (they are in `used_memory_rss`).
    var usedBytes: Int { sum(\.usedBytes) + sum(\.clientBytes) }

    /// What the clients take that are there.
    var bytesOfClients: Int { sum(\.connectionBytes) }

    /// Pages with something in them: `used_memory` and the waste between blocks.
    var activeBytes: Int { sum(\.heldBytes) + sum(\.clientBytes) }

    /// Those, the free pages that the shards keep for reuse, and what the shards keep about their pages.
    var keptBytes: Int { activeBytes + sum(\.spareBytes) + sum(\.bookkeepingBytes) }

    /// What nobody has stored: tables and timers, and connections with their buffers.
    var overheadBytes: Int {
        databases.reduce(facts.usedBytesAtStart + sum(\.clientBytes)) {
            $0 + $1.keys * Self.tableBytesPerKey + $1.expiring * Self.timerBytesPerKey
        }
    }

    /// A key's share of a bucket, and the words that tie it to a timer.
    static let tableBytesPerKey = 12
    static let timerBytesPerKey = 16

    /// The part of the journal's memory that the backlog accounts for; replicas hold the rest.
    var backlogBytes: Int { min(features.replicationBytes, settings.replication.backlogBytes) }

    var uptimeSeconds: Int64 { max(0, facts.nowMicros / 1000 - facts.startedAt.rawValue) / 1000 }

    /// One row per command over all cores.
    package var commands: [CommandStatistic] {
        var rows = [CommandStatistic](repeating: CommandStatistic(), count: StatIndex.count)
        for core in cores {
            for (index, row) in core.commands.enumerated() { rows[index].add(row) }
        }
        return rows
    }

    package var latencies: [LatencyHistogram] {
        var rows = [LatencyHistogram](repeating: LatencyHistogram(), count: StatIndex.count)
        for core in cores {
            for (index, row) in core.latencies.enumerated() { rows[index].add(row) }
        }
        return rows
    }

    package var requests: RequestLatencies { cores.reduce(into: RequestLatencies()) { $0.add($1.requests) } }

    var errors: [(code: String, count: UInt64)] {
        var sums: [String: UInt64] = [:]
        for core in cores.indices where !cores[core].errors.isEmpty {
            sums.merge(cores[core].errors, uniquingKeysWith: +)
        }
        let others = sums.keys.filter { !ErrorCodes.builtIn.contains($0) }.sorted()
        for code in others.dropFirst(ErrorCodes.othersMax) { sums[code] = nil }
        return sums.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    typealias Database = (
        number: Int, keys: Int, expiring: Int, averageMillisLeft: Int64, withFieldDeadlines: Int
    )

    /// The databases that hold keys.
    var databases: [Database] { databases(of: cores) }

    /// Those that whoever asks sees.
    var keyspace: [Database] { databases(of: endpoint.map { [cores[$0.index]] } ?? cores) }

    private func databases(of cores: [CoreReport]) -> [Database] {
        var sums: [CoreReport.Database] = []
        for core in cores.indices {
            let shares = cores[core].databases
            if sums.isEmpty { sums = Array(repeating: CoreReport.Database(), count: shares.count) }
            for number in shares.indices where shares[number].keys > 0 {
                sums[number].keys += shares[number].keys
                sums[number].expiring += shares[number].expiring
                sums[number].withFieldDeadlines += shares[number].withFieldDeadlines
                sums[number].millisLeft += shares[number].millisLeft
            }
        }
        return sums.enumerated().filter { $1.keys > 0 }.map { number, sum in
            let mean = sum.expiring == 0 ? 0 : Int64(clamping: sum.millisLeft / Int128(sum.expiring))
            return (number, sum.keys, sum.expiring, mean, sum.withFieldDeadlines)
        }
    }
}

extension CommandStatistic {
    mutating func add(_ other: CommandStatistic) {
        calls += other.calls
        cycles += other.cycles
        rejected += other.rejected
        failed += other.failed
    }
}
