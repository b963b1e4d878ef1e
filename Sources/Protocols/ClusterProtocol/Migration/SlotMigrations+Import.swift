/// A migration as its target sees it.
final class SlotImport: MigrationJob {
    enum Stage {
        /// Keys that an earlier attempt has left in the slots are being deleted.
        case clearing
        case receiving
        /// The slots are claimed. Requests wait until the poll has confirmed that.
        case claiming
        /// It has failed. The keys are deleted once the source's last writes have been executed.
        case closing
    }

    var stage = Stage.clearing
    /// The client ID of the source's connection.
    var client: UInt64 = 0
}

extension SlotMigrations {
    /// A connection that has sent SYNCSLOTS is closed.
    package func disconnected(client: UInt64) {
        if let job = incoming, job.client == client {
            abort(job, because: "the connection to the source was closed")
        }
    }

    /// SYNCSLOTS BEGIN name source target first last ... | EPOCH | COMMIT epoch. Returns the status to reply with.
    func synchronize(_ command: ClusterCommand) throws(CommandFailure) -> String {
        let (verb, arguments) = (command.arguments[0].lowercased(), Array(command.arguments.dropFirst()))
        if verb == "begin" { return try begin(arguments, client: command.client) }
        guard let job = incoming, job.client == command.client, job.stage == .receiving else {
            throw CommandFailure("this connection has no slot migration in progress")
        }
        if let reason = obstacle(to: job) { throw CommandFailure(reason) }
        if verb == "epoch", arguments.isEmpty { return "EPOCH \(machine.config.currentEpoch)" }
        guard verb == "commit", arguments.count == 1,
            let epoch = Int64(arguments[0]).flatMap({ UInt64(exactly: $0) })
        else {
            throw .syntax
        }
        guard epoch >= machine.config.currentEpoch, machine.members.allSatisfy({ $0.configEpoch < epoch })
        else {
            throw CommandFailure("the cluster's epoch changed during the commit")
        }
        (machine.config.currentEpoch, machine.myself.configEpoch) = (epoch, epoch)
        machine.assign(job.slots, to: machine.myself)
        machine.announce()
        job.stage = .claiming
        actions.append(.raiseVersions)
        return "OK"
    }

    /// The source repeats BEGIN while the reply is PENDING.
    private func begin(_ arguments: [String], client: UInt64) throws(CommandFailure) -> String {
        guard arguments.count >= 5, NodeID(arguments[0]) != nil else { throw .syntax }
        let source = try machine.member(named: arguments[1])
        guard arguments[2] == machine.id.description, source !== machine.myself else {
            throw CommandFailure("this node is not the target")
        }
        if let job = incoming {
            if job.client == client, job.name == arguments[0], job.stage == .receiving {
                let replicas = machine.replicas(of: machine.myself).count { !$0.flags.isUnreachable }
                return "READY \(replicas) \(node.hasAOF ? 1 : 0)"
            }
            if job.source == source.id, job.client != client {
                abort(job, because: "the source has started again")
            }
            return "PENDING"
        }
        // Waiting instead could deadlock two nodes that export to each other.
        guard exports.isEmpty else { throw CommandFailure("the target is migrating slots to another node") }
        let job = SlotImport(
            name: arguments[0], slots: try ranges(arguments[3...]), source: source.id, target: machine.id,
            in: self)
        if let reason = obstacle(to: job) { throw CommandFailure(reason) }
        (job.client, incoming) = (client, job)
        machine.setDiscardsStrayKeys(true)
        machine.actions.append(.deleteKeys(job.slots))
        return "PENDING"
    }

    func advance(_ job: SlotImport) {
        switch job.stage {
        case .clearing, .receiving:
            if let reason = obstacle(to: job) { return abort(job, because: reason) }
            guard job.stage == .clearing, !node.isDeletingKeys,
                !machine.actions.contains(.deleteKeys(job.slots))
            else { return }
            job.stage = .receiving
            machine.viewVersion += 1
        case .claiming:
            if job.slots.intersection(machine.myself.slots).isEmpty {
                job.failure = "a claim with a higher epoch has won the slots"
            } else if node.savedVersion < machine.durableVersion
                || !job.poll.isComplete(on: machine, groups: [job.source, job.target])
            {
                return
            }
            incoming = nil
            record(job)
        case .closing: break
        }
    }

    func abort(_ job: SlotImport, because reason: String) {
        guard job.stage == .clearing || job.stage == .receiving else { return }
        (job.stage, job.failure) = (.closing, reason)
        machine.viewVersion += 1
        actions.append(.settleWrites(job: job.name))
    }

    func discard(_ job: SlotImport) {
        if machine.myself.isPrimary {
            machine.actions.append(.deleteKeys(job.slots.subtracting(machine.myself.slots)))
        }
        incoming = nil
        record(job)
    }
}

// A crash can leave keys in slots that another node owns. After an atomic migration they are outdated copies. After SETSLOT
// IMPORTING they may be the only copy. A primary therefore records which kind it did last, and its replicas copy the record.
extension ClusterMachine {
    func setDiscardsStrayKeys(_ discards: Bool) {
        guard config.discardsStrayKeys != discards else { return }
        config.discardsStrayKeys = discards
        changed(isDurable: true)
        announce(to: replicas(of: myself))
    }

    /// At a start or a promotion. Returns the slots whose keys are kept.
    @discardableResult
    func discardStrayKeys(in slots: SlotSet) -> SlotSet {
        guard config.discardsStrayKeys else { return slots }
        let foreign = peers.reduce(SlotSet.empty) { $0.union($1.slots) }.intersection(slots)
        if !foreign.isEmpty {
            notice("deleting any keys that a slot migration has left in other nodes' slots")
            actions.append(.deleteKeys(foreign))
        }
        return slots.subtracting(foreign)
    }
}
