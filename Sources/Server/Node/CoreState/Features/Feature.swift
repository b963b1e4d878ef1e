import Compression
import Hooks
import Reactor

/// What has background work in a core's loop, in the order in which it runs.
package enum Feature: UInt16, CaseIterable {
    case keyGroups
    case memory
    case compression
    case aof
    case diskWaits
    case cluster
    case regions
    case migration
    case snapshots
    case pause
    case blocking
    case replication
    case caching

    var phase: TurnPhase {
        switch self {
        case .keyGroups, .memory: .eviction
        case .aof: .aof
        case .snapshots: .snapshot
        case .regions, .replication: .replication
        case .blocking: .commands
        case .compression, .diskWaits, .cluster, .migration, .pause, .caching: .background
        }
    }
}

/// The features that are in use on a core. An adapter inserts its feature whenever it has called it, and the loop removes one that is
/// not in use after it has run. So a turn pays nothing for the others.
package struct FeatureSet {
    private var bits: UInt16 = 0

    /// A core begins with all, since its settings may have given any of them work.
    static var all: FeatureSet { FeatureSet(bits: (1 << UInt16(Feature.allCases.count)) - 1) }

    var isEmpty: Bool { bits == 0 }
    package func contains(_ feature: Feature) -> Bool { bits & 1 << feature.rawValue != 0 }
    package mutating func insert(_ feature: Feature) { bits |= 1 << feature.rawValue }
    mutating func remove(_ feature: Feature) { bits &= ~(1 << feature.rawValue) }

    /// Its first member that runs after `feature`; its very first for nil.
    func first(after feature: Feature?) -> Feature? {
        let later = feature.map { bits & .max << ($0.rawValue + 1) } ?? bits
        return Feature(rawValue: UInt16(later.trailingZeroBitCount))
    }
}

// All that the loop knows of features.
extension CoreState {
    mutating func runFeatures() {
        var last: Feature?
        while let feature = base.active.first(after: last) {
            base.slice.timer.enter(feature.phase)
            run(feature)
            if !isInUse(feature) { base.active.remove(feature) }
            last = feature
        }
    }

    /// The earliest time at which a feature has work without any event, or `limit`.
    mutating func featuresDeadline(before limit: Instant) -> Instant {
        assert(unannouncedFeatures.isEmpty, "a core sleeps while it has work for \(unannouncedFeatures)")
        var (earliest, last) = (limit, Feature?.none)
        while earliest > base.instant, let feature = base.active.first(after: last) {
            if let due = deadline(of: feature) { earliest = min(earliest, due) }
            last = feature
        }
        return earliest
    }

    /// Those that are in use although their adapter has not said so: a bug.
    var unannouncedFeatures: [Feature] {
        Feature.allCases.filter { !base.active.contains($0) && isInUse($0) }
    }

    package func isInUse(_ feature: Feature) -> Bool {
        switch feature {
        case .keyGroups: own.keyGroups.isInUse
        case .memory: own.isMemoryInUse
        case .compression: own.compression.isInUse
        case .aof: isAOFInUse
        case .diskWaits: !diskWaits.isEmpty
        case .cluster: isClusterInUse
        case .regions: regions.isInUse
        case .migration: migration.isInUse
        case .snapshots: snapshots.isInUse
        case .pause: pause.isActive || pause.isForTransaction
        case .blocking: !blocking.waiters.isEmpty || !own.waiterQueues.queued.isEmpty
        case .replication: replication.isInUse
        case .caching: isCachingInUse
        }
    }

    private mutating func run(_ feature: Feature) {
        switch feature {
        case .keyGroups: own.runKeyGroupsFeature(base)
        case .memory: runMemoryFeature()
        case .compression: runCompressionFeature()
        case .diskWaits: endDiskWaits()
        case .blocking: lookAfterWaiters()
        case .replication: runReplicationFeature()
        case .caching: runCachingFeature()
        case .aof, .cluster, .regions, .migration, .snapshots, .pause:
            controlPlane.runFeature(feature, on: &self)
        }
    }

    private mutating func deadline(of feature: Feature) -> Instant? {
        switch feature {
        case .keyGroups: own.keyGroups.isScanning ? .past : nil
        case .memory: earlier(own.memoryFeatureDeadline(mode, base), flightDeadline)
        case .compression: compressionDeadline
        case .diskWaits: base.instant.advanced(byMillis: 1)
        case .blocking: waitersDeadline
        case .replication: replicationFeatureDeadline()
        case .caching: cachingFeatureDeadline()
        case .aof, .cluster, .regions, .migration, .snapshots, .pause:
            controlPlane.featureDeadline(feature, on: &self)
        }
    }
}
