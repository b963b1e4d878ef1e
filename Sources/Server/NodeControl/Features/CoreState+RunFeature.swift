import Node
import Reactor

extension CoreState {
    mutating func answerOtherThreads() {
        stopIfAsked()
        reportIfAsked()
        if base.id == .first { flushIfDue() }
    }

    mutating func startDueJobs() {
        saveIfDue()
        rewriteIfDue()
        if base.id == .first {
            if !aof.logLoadProgress(nowSeconds: base.now.rawValue / 1000) {
                snapshots.logLoadProgress(at: base.moment)
            }
            snapshots.logSaveProgress(at: base.instant)
            // An idle core sleeps until the next second. memcached flushes up to a second early too.
            flushIfDue(within: 1000)
        }
    }

    mutating func runFeature(_ feature: Feature) {
        switch feature {
        case .aof: runAOFFeature()
        case .cluster: runClusterFeature()
        case .regions: runRegionsFeature()
        case .migration: runMigrationFeature()
        case .snapshots: runSnapshotsFeature()
        case .pause: runPauseFeature()
        default: preconditionFailure("the request path runs this feature")
        }
    }

    mutating func featureDeadline(_ feature: Feature) -> Instant? {
        switch feature {
        case .aof: aofFeatureDeadline()
        case .cluster: clusterFeatureDeadline()
        case .regions: regionsFeatureDeadline()
        case .migration: migrationFeatureDeadline()
        case .snapshots: snapshotsFeatureDeadline()
        case .pause: isInUse(.pause) ? base.instant.advanced(byMillis: pause.remaining(at: pauseTime)) : nil
        default: preconditionFailure("the request path runs this feature")
        }
    }
}
