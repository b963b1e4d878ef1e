import Admin
import Commands
import Hooks
import Logging
import Node
import Reactor
import Service
import Wire

extension CoreState {
    /// CONFIG SET directive value [directive value ...]: all or none, on every core before the client hears of it.
    mutating func configSet(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        do throws(ConfigChange.Failure) {
            return applySettings(index, try changeSettings(index, call.arguments))
        } catch {
            clients.connections[index].reply.error(error.text)
            return .goOn
        }
    }

    private func changeSettings(_ index: ConnectionIndex, _ arguments: Arguments) throws(ConfigChange.Failure)
        -> ConfigChange
    {
        let mayChangeGuarded = clients.isAdmitted(index, by: base.tuning.admitsToProtectedConfigs)
        return try base.node.configuration.withLock { store throws(ConfigChange.Failure) in
            var change = try ConfigChange(
                arguments, to: store, mayChangeGuarded: mayChangeGuarded,
                isLoading: base.conditions.contains(.loading))
            let certificates = try TLSContexts.reloaded(by: change.words, from: change.after)
            try change.commit(to: &store, coreCount: base.coreCount, listeners: base.node.listeners)
            if let certificates { base.node.tls.install(certificates) }
            if change.endsAOF { noteAOFSwitchedOff() }
            return change
        }
    }

    /// Under the lock of the settings.
    private func noteAOFSwitchedOff() {
        base.node.aof.noteSwitchedOff()
    }

    /// Each core takes the settings that are in force when it gets the message, so all cores end with the same even if two changes
    /// overtake each other.
    private mutating func applySettings(_ index: ConnectionIndex, _ change: ConfigChange) -> Progress {
        base.node.sink.level = admin.currentSettings().parsed.logLevel
        CrashReport.setEnabled(admin.currentSettings().parsed.reportsCrashes)
        if change.endsAOF {
            // The AOF ends after the writes that are under way.
            return performAsOneStep(for: index) {
                $0.take(CoreTuning($0.base.node.settings, replacing: $0.base.tuning))
            } finish: { state, reply in
                change.log(to: state.base.logger, usedBytes: state.base.node.usedBytes)
                reply.ok()
            }
        }
        return askAllCores(for: index) { state -> Bool in
            state.take(CoreTuning(state.base.node.settings, replacing: state.base.tuning))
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
            change.log(to: state.base.logger, usedBytes: state.base.node.usedBytes)
            reply.ok()
        }
    }

    private mutating func undo(_ change: ConfigChange) {
        base.node.configuration.withLock { store in
            if change.undo(in: &store, logger: base.logger) { noteAOFSwitchedOff() }
        }
        if TLSContexts.directive(among: change.words) != nil { base.node.reloadCertificates() }
        base.tellAllCores { $0.take(CoreTuning($0.base.node.settings, replacing: $0.base.tuning)) }
    }
}
