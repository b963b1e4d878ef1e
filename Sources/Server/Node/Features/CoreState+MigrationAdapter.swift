import Cluster
import ClusterProtocol
import Commands
import Hooks
import Journal
import Migration
import Reactor
import Wire

extension CoreState {
    var isMigrationInUse: Bool { migration.isInUse }

    mutating func runMigrationFeature() {
        migration.run(at: moment, isStopping: isStopping, links: &links)
        performMigrationActions()
    }

    mutating func migrationFeatureDeadline() -> Instant? { migration.deadline(at: instant) }

    /// Reads a large key piece by piece for its sender.
    mutating func drive(_ sender: KeySender, for audience: Journal.Audience) {
        migration.drive(sender, for: audience)
        active.insert(.migration)
    }

    /// MIGRATE
    mutating func migrate(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let command: MigrateCommand
        do throws(MigrateCommand.Failure) { command = try MigrateCommand(call.arguments) } catch {
            connections[index].reply.error(error.text)
            return .goOn
        }
        guard !command.keys.isEmpty else {
            connections[index].reply.simple("NOKEY")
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

    // MARK: Slot migration, on core 0

    mutating func performForExport(_ action: MigrationAction) {
        migration.perform(
            action, at: moment, settings: migrationSettings, links: &links, journal: node.journal)
        performMigrationActions()
    }

    /// Before the bus runs, so that the machine acts on the outcome in the same turn.
    mutating func continueExport() {
        let canSend = migration.readExport(at: moment, links: &links, journal: node.journal)
        performMigrationActions()
        guard canSend, cluster.wantsKeys else { return }
        let sent = migration.sendLargeKeys(at: moment, links: &links)
        if cluster.noteSent(keys: sent.keys, bytes: sent.bytes, backlog: sent.backlog) {
            tellBus(.exportAdvanced)
        } else {
            migration.beginRound(at: instant, isUrgent: !cluster.routes.waiting.isEmpty)
        }
        performMigrationActions()
    }

    // MARK: Actions

    private var migrationSettings: MigrationSettings {
        MigrationSettings(
            usesTLS: tuning.tls.coversCluster, user: tuning.replication.user,
            password: tuning.replication.password)
    }

    private mutating func receive(migration message: MigrationMessage) {
        migration.receive(
            message, at: moment, settings: migrationSettings, shard: &shard, effects: &effects, links: &links,
            journal: node.journal)
        performMigrationActions()
    }

    private mutating func performMigrationActions() {
        active.insert(.migration)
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
            let isLocked = piece.keyToCheck.map { isKeyLocked($0) } ?? false
            if !isLocked { publishEffects() }
            migration.read(piece, isLocked: isLocked, on: &shard, journal: node.journal, at: now)
        case .beginJournaling(let job):
            beginStepOnAllShards(mayStartJournal: true) {
                $0.setJournals(true, for: .migration)
            } finish: {
                $0.migration.beginScan(job: job, journal: $0.node.journal)
            }
        case .endJournaling:
            beginStepOnAllShards({ $0.setJournals(false, for: .migration) }, finish: { _ in })
        case .targetReplied(let reply): tellBus(.targetReplied(reply))
        case .exportFailed(let reason): tellBus(.exportFailed(reason))
        case .stayAwake: slice.hasLeftWork = true
        }
    }

    /// A step that serializes the keys on their cores and keeps them locked until it is let go.
    private func lockingStep(for keys: KeySelection) -> Step {
        let task = StepTask {
            $0.receive(migration: .serialize(keys))
        } finish: {
            $0.receive(migration: .locked(transfer: keys.transfer))
        }
        let parts = keys.byCore.indices.filter { !keys.byCore[$0].isEmpty }.map {
            Part(core: CoreID($0), keyIndices: keys.byCore[$0])
        }
        return Step(
            .task(task, keepsKeys: true), of: keys.request, parts: parts, isWrite: false, origin: id, at: now)
    }

    func isKeyLocked(_ key: [UInt8]) -> Bool {
        !locks.isIdle && locks.isLocked(.init(hash: shard.hash(key.span.raw).rawValue))
    }
}
