import Admin
import Commands
import Configuration
import Hooks
import Logging
import Persistence
import Reactor
import Service
import Wire

extension CoreState {
    /// CONFIG SET directive value [directive value ...]: all or none, on every core before the client hears of it.
    mutating func configSet(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        do throws(ConfigChange.Failure) {
            return applySettings(index, try changeSettings(index, call.arguments))
        } catch {
            connections[index].reply.error(error.text)
            return .goOn
        }
    }

    private func changeSettings(_ index: ConnectionIndex, _ arguments: Arguments) throws(ConfigChange.Failure)
        -> ConfigChange
    {
        let mayChangeGuarded = isAdmitted(index, by: tuning.admitsToProtectedConfigs)
        return try node.configuration.withLock { store throws(ConfigChange.Failure) in
            var change = try ConfigChange(
                arguments, to: store, mayChangeGuarded: mayChangeGuarded,
                isLoading: conditions.contains(.loading))
            let certificates = try TLSContexts.reloaded(by: change.words, from: change.after)
            try change.commit(to: &store, coreCount: coreCount, listeners: node.listeners)
            if let certificates { node.tls.install(certificates) }
            if change.endsAOF { noteAOFSwitchedOff() }
            return change
        }
    }

    /// Under the lock of the settings.
    private func noteAOFSwitchedOff() {
        node.aof.noteSwitchedOff()
    }

    /// Each core takes the settings that are in force when it gets the message, so all cores end with the same even if two changes
    /// overtake each other.
    private mutating func applySettings(_ index: ConnectionIndex, _ change: ConfigChange) -> Progress {
        node.sink.level = admin.currentSettings().parsed.logLevel
        CrashReport.setEnabled(admin.currentSettings().parsed.reportsCrashes)
        if change.endsAOF {
            // The AOF ends after the writes that are under way.
            return performAsOneStep(for: index) {
                $0.take(CoreTuning($0.node.settings))
            } finish: { state, reply in
                change.log(to: state.logger, usedBytes: state.node.usedBytes)
                reply.ok()
            }
        }
        return askAllCores(for: index) { state -> Bool in
            state.take(CoreTuning(state.node.settings))
            guard change.beginsAOF else { return true }
            do throws(DiskError) {
                try state.beginAOF()
                return true
            } catch {
                return false
            }
        } finish: { state, haveBegun, reply in
            guard haveBegun.allSatisfy({ $0 }) else {
                state.undo(change)
                return reply.error(ConfigChange.aofFailure.text)
            }
            change.log(to: state.logger, usedBytes: state.node.usedBytes)
            reply.ok()
        }
    }

    private mutating func undo(_ change: ConfigChange) {
        node.configuration.withLock { store in
            if change.undo(in: &store, logger: logger) { noteAOFSwitchedOff() }
        }
        if TLSContexts.directive(among: change.words) != nil { node.reloadCertificates() }
        tellAllCores { $0.take(CoreTuning($0.node.settings)) }
    }

    /// The core works with new settings from now on.
    mutating func take(_ configured: CoreTuning) {
        let old = tuning
        let new = tunedForRole(configured)
        tuning = new
        updateReplicationConditions()
        applyAOFSettings()
        // Not a setting: DEBUG changed it.
        tuning.expiresActively = old.expiresActively
        // No key has to go for buffers that nobody needs.
        bufferPool.limit(to: new.pooledBytesMax)
        countClientBytes()
        for socket in blocking.waiters.keys where isCurrent(socket) { updateAccount(socket.index) }
        shard.setEvictionRules(new.eviction)
        shard.sharesNumbers = new.sharesNumbers
        shard.packingLimits = new.values.packing
        shard.idempotenceLimits = new.values.idempotence
        shard.eventClasses = new.keyEvents
        tuneCaching()
        applyKeyGroupSettings()
        applyMemorySettings()
        applyCompressionSettings()
        links.setSource(host: new.replication.sourceHost)
        cluster.apply(new.cluster)
        applySnapshotSettings()
        tuning.noteworthyBytes = admin.noteworthyBytes(new.traffic)
        admin.trimSlowLog(to: new.slowLogEntriesMax)
        applyUsers(after: old.access.users)
    }
}
