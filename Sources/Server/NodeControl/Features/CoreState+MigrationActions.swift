import ClusterProtocol
import Commands
import Hooks
import Journal
import Migration
import Node
import Reactor

extension CoreState {
    mutating func runMigrationFeature() {
        migration.run(at: base.moment, isStopping: base.isStopping, links: &links)
        performMigrationActions()
    }

    mutating func migrationFeatureDeadline() -> Instant? { migration.deadline(at: base.instant) }

    /// Reads a large key piece by piece for its sender.
    mutating func drive(_ sender: KeySender, for audience: Journal.Audience) {
        migration.drive(sender, for: audience)
        base.active.insert(.migration)
    }

    /// MIGRATE
    mutating func migrate(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let command: MigrateCommand
        do throws(MigrateCommand.Failure) { command = try MigrateCommand(call.arguments) } catch {
            clients.connections[index].reply.error(error.text)
            return .goOn
        }
        guard !command.keys.isEmpty else {
            clients.connections[index].reply.simple("NOKEY")
            return .goOn
        }
        if cluster.isOn, let progress = checkSlot(index, ofMigrating: command.keys, call.arguments) {
            return progress
        }
        let pending = deferReply(index)
        migration.begin(command, RequestCopy(call.arguments), in: call.database, for: pending)
        performMigrationActions()
        return .stopAfter
    }

    mutating func performForExport(_ action: MigrationAction) {
        migration.perform(
            action, at: base.moment, settings: migrationSettings, links: &links, journal: base.node.journal)
        performMigrationActions()
    }

    /// Before the bus runs, so that the machine acts on the outcome in the same turn.
    mutating func continueExport() {
        let canSend = migration.readExport(at: base.moment, links: &links, journal: base.node.journal)
        performMigrationActions()
        guard canSend, cluster.wantsKeys else { return }
        let sent = migration.sendLargeKeys(at: base.moment, links: &links)
        if cluster.noteSent(keys: sent.keys, bytes: sent.bytes, backlog: sent.backlog) {
            tellBus(.exportAdvanced)
        } else {
            migration.beginRound(at: base.instant, isUrgent: !cluster.routes.waiting.isEmpty)
        }
        performMigrationActions()
    }

    private var migrationSettings: MigrationSettings {
        MigrationSettings(
            usesTLS: base.tuning.tls.coversCluster, user: base.tuning.replication.user,
            password: base.tuning.replication.password)
    }

    private mutating func receive(migration message: MigrationMessage) {
        migration.receive(
            message, at: base.moment, settings: migrationSettings, shard: &own.shard, effects: &own.effects,
            links: &links,
            journal: base.node.journal)
        performMigrationActions()
    }

    private mutating func performMigrationActions() {
        base.active.insert(.migration)
        while !migration.actions.isEmpty, let action = migration.actions.next() {
            if let request = perform(action, deliver: { $0.receive(migration: $1) }) {
                serve(migration: request)
            }
        }
    }

    private mutating func serve(migration request: MigrationRequest) {
        switch request {
        case .lock(let keys):
            let step = lockingStep(for: keys)
            migration.keep(step, of: keys.transfer)
            launch(step)
        case .unlock(let locks, let client):
            guard let step = locks as? Step else { preconditionFailure("a transfer keeps its locking step") }
            letGo(of: step)
            noteWrite(of: client)
        case .read(let piece):
            let isLocked = piece.keyToCheck.map { own.isKeyLocked($0) } ?? false
            if !isLocked { own.publishEffects(base) }
            migration.read(
                piece, isLocked: isLocked, on: &own.shard, journal: base.node.journal, at: base.now)
        case .beginJournaling(let job):
            beginStepOnAllShards(mayStartJournal: true) {
                $0.own.setJournals(true, for: .migration, &$0.base)
            } finish: {
                $0.migration.beginScan(job: job, journal: $0.base.node.journal)
            }
        case .endJournaling:
            beginStepOnAllShards({ $0.own.setJournals(false, for: .migration, &$0.base) }, finish: { _ in })
        case .targetReplied(let reply): tellBus(.targetReplied(reply))
        case .exportFailed(let reason): tellBus(.exportFailed(reason))
        case .stayAwake: base.slice.hasLeftWork = true
        }
    }

    /// A step that serializes the keys on their cores and keeps them locked until it is let go.
    private func lockingStep(for keys: KeySelection) -> Step {
        let task = StepTask {
            $0.receive(migration: .serialize(keys))
        } finish: {
            $0.receive(migration: .locked(transfer: keys.transfer))
        }
        return makeStep(task, locking: keys)
    }
}
