import ClusterProtocol
import Configuration
import Hooks
import Journal
import Keyspace
import Reactor

// Connects the slot migration machine on core 0 to the node.
extension CoreState {
    func slotSender(of job: String) -> SlotSender? {
        cluster.bus?.sender.flatMap { $0.job == job ? $0 : nil }
    }

    func updateMigrationInputs(_ bus: ClusterBus) {
        let migrations = bus.machine.migrations
        migrations.node.flushCount = shard.flushCount
        migrations.node.isDeletingKeys = bus.isPromoting || !bus.purging.isEmpty || !bus.toPurge.isEmpty
        migrations.node.hasAOF = tuning.log.isOn
        migrations.node.savedVersion = bus.savedVersion
    }

    mutating func carryOut(migration action: MigrationAction, _ bus: ClusterBus) {
        switch action {
        case .connect(let job, let host, let port):
            let link = links.open(host: host, port: port, usesTLS: tuning.tls.coversCluster)
            let sender = SlotSender(job: job, link: link, now: replicationClock)
            bus.sender = sender
            let (user, password) = (tuning.replication.user, tuning.replication.password)
            if !password.isEmpty {
                send(["AUTH", user.isEmpty ? "default" : user, password], through: sender)
            }
            // Before a login, a long BEGIN would be refused for its size and not for the missing password.
            send(["SELECT", "0"], through: sender)
        case .ask(let command):
            guard let sender = bus.sender else { return }
            sender.questions.append(sender.commandsSent)
            send(command, through: sender)
        case .copy(let slots, let bytesPerSecond):
            guard let sender = bus.sender else { return }
            (sender.slots, sender.bytesPerSecond) = (slots, bytesPerSecond)
            sender.large.probe()
            beginCopy(job: sender.job)
        case .disconnect:
            guard let sender = bus.sender.take() else { return }
            links.close(sender.link, reason: "the migration has ended")
            sender.large.sender?.cancel()
            if let cursor = sender.journalCursor { node.journal.close(cursor) }
            beginStepOnAllShards({ $0.setJournals(false, for: .migration) }, finish: { _ in })
        case .settleWrites(let job):
            stepAfterPendingWrites { state in
                state.refreshRoutes()
            } step: { _ in
            } finish: { state in
                guard let bus = state.cluster.bus else { return }
                state.prepare(bus)
                bus.machine.migrations.writesSettled(job: job)
            }
        case .raiseVersions: tellAllCores { $0.shard.raiseVersions(at: $0.now) }
        }
    }

    /// The scan starts after the cursor is open, so every write is seen by one of them.
    private mutating func beginCopy(job: String) {
        beginStepOnAllShards { state in
            state.setJournals(true, for: .migration)
        } finish: { state in
            guard let sender = state.slotSender(of: job) else { return }
            sender.journalCursor = state.node.journal.openCursor(for: .migration).cursor
            sender.scanCursors = Array(repeating: 0, count: state.coreCount)
        }
    }

    /// On every core, before new routes take effect. A source whose import has ended is disconnected: its delayed writes must not
    /// reach slots that this node serves later.
    mutating func applyMigration(_ routes: ClusterContext.Routes) {
        if routes.hidden != cluster.routes.hidden { shard.hideGroups(routes.hidden.ranges) }
        if let client = cluster.routes.importClient, client != routes.importClient,
            let socket = cluster.importConnections[client]
        {
            requestClose(socket)
        }
    }

    mutating func reportClosedImports() {
        for (client, socket) in cluster.importConnections where !isCurrent(socket) {
            cluster.importConnections[client] = nil
            tell(Self.director) { state in
                guard let bus = state.cluster.bus else { return }
                state.prepare(bus)
                bus.machine.migrations.disconnected(client: client)
            }
        }
    }
}
