import Node
import Reactor

extension CoreState {
    mutating func answerOtherThreads() {
        stopIfAsked()
        reportIfAsked()
    }

    mutating func startDueJobs() {
        saveIfDue()
        rewriteIfDue()
        if base.id == .first {
            if !aof.logLoadProgress(nowSeconds: base.now.rawValue / 1000) {
                snapshots.logLoadProgress(at: base.moment)
            }
            snapshots.logSaveProgress(at: base.instant)
            flushIfDue()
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
