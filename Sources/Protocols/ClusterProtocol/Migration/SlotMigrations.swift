/// Atomic slot migration, as source and as target. Part of the cluster machine, and pure like it. A node runs one job at a time.
///
///     source                                        target
///     opening      ── SYNCSLOTS BEGIN ───────────▶  deletes leftover keys of the slots
///     copying      ── every key, then changes ───▶  stores, logs and replicates them, hidden from clients
///     flushing, catching up
///     pausing, draining: requests wait ─ the rest ▶
///     confirming   ── WAIT, WAITAOF, EPOCH ──────▶
///     committing   ── SYNCSLOTS COMMIT epoch ────▶  claims the slots on the bus; requests wait
///     sees the claim, deletes the keys ── PONG ──▶  serves
///
/// Before COMMIT either side may give up. After it only the bus decides: a source that sees no claim asks a majority whether
/// anybody has, and then outbids the claim with a higher epoch. That loses no write, because the target serves only after a
/// majority has seen its claim.
package final class SlotMigrations {
    static let historyMax = 64
    static let queueMax = 64

    unowned let machine: ClusterMachine
    /// The first one is running.
    var exports: [SlotExport] = []
    var incoming: SlotImport?
    /// Finished jobs, newest first.
    var history: [MigrationJob] = []
    var completedCount = 0
    var failedCount = 0
    var actions: [MigrationAction] = []
    /// Set by the node before each event.
    package var node = MigrationInputs()

    init(_ machine: ClusterMachine) { self.machine = machine }

    var isIdle: Bool { incoming == nil && exports.isEmpty }

    /// Requests for these slots wait.
    package var blockedSlots: SlotSet {
        if let job = incoming, job.stage == .claiming { return job.slots }
        guard let job = exports.first, job.stage >= .pausing else { return .empty }
        return job.slots
    }

    /// Whether an export's next step is to give its slots up.
    package var isAboutToCommit: Bool { exports.first?.stage == .recording }

    /// Slots of which this node has an incomplete copy.
    package var hiddenSlots: SlotSet { incoming.flatMap { $0.stage == .claiming ? nil : $0.slots } ?? .empty }

    /// The client whose writes are exempt from routing.
    package var importClient: UInt64? { incoming.flatMap { $0.stage == .receiving ? $0.client : nil } }

    /// To be called after the cluster machine's `takeActions`, and carried out once the routes are published.
    package func takeActions() -> [MigrationAction] {
        defer { actions = [] }
        return actions
    }

    /// The answer to `.settleWrites`.
    package func writesSettled(job name: String) {
        if let job = exports.first, job.name == name, job.stage == .pausing { enter(.draining, job) }
        if let job = incoming, job.name == name, job.stage == .closing { discard(job) }
    }

    func advance() {
        if let job = incoming { advance(job) }
        if let job = exports.first { advance(job) }
    }

    /// Why a job that has not committed cannot continue, on either side.
    func obstacle(to job: MigrationJob) -> String? {
        guard let source = machine.byID[job.source], let target = machine.byID[job.target] else {
            return "the other node has left the cluster"
        }
        guard source.isPrimary, target.isPrimary else { return "source and target must be primaries" }
        if source.flags.isUnreachable || target.flags.isUnreachable { return "the other node is unreachable" }
        if let slot = job.slots.subtracting(source.slots).first {
            return "slot \(slot) is not owned by the source"
        }
        if machine.mayBeReplaced || !machine.reachesMajority { return "the cluster is down" }
        if machine.handover != nil { return "a manual failover is in progress" }
        if !machine.config.importing.isEmpty || !machine.config.migrating.isEmpty {
            return "a slot is marked as importing or migrating (CLUSTER SETSLOT)"
        }
        return job.flushCount == node.flushCount ? nil : "the data was flushed"
    }

    func record(_ job: MigrationJob) {
        history = [job] + history.prefix(Self.historyMax - 1)
        machine.viewVersion += 1
        let subject = "migration of \(job.slots.count) slots from node \(job.source) to node \(job.target)"
        if let failure = job.failure {
            failedCount += 1
            machine.warn("\(subject) stopped: \(failure)")
        } else {
            completedCount += 1
            machine.notice("\(subject) is complete")
        }
    }
}

/// What migration needs to know of the node.
package struct MigrationInputs {
    /// Grows with every FLUSHALL or reload.
    package var flushCount = 0
    package var isDeletingKeys = false
    package var hasAOF = false
    /// The machine's `fileVersion` that is on disk.
    package var savedVersion = 0
    /// An export stops before it gives its slots up.
    package var holdsCommit = false
}

package enum MigrationAction: Equatable, Sendable {
    /// Open a client connection to the target, and log in.
    case connect(job: String, host: String, port: UInt16)
    /// Send a command after the keys sent so far, and pass its reply to `received`.
    case ask([String])
    /// Start sending the keys of the slots, and their changes. A rate of 0 is unlimited.
    case copy(SlotSet, bytesPerSecond: Int)
    case disconnect
    /// Call `writesSettled` once every request admitted under earlier routes has been executed.
    case settleWrites(job: String)
    /// Continue CAS versions above those that the source has given out.
    case raiseVersions
}

/// What source and target both know of a migration.
class MigrationJob {
    static let cancelled = "cancelled by CLUSTER CANCELSLOTMIGRATIONS"

    let name: String
    let slots: SlotSet
    let source: NodeID
    let target: NodeID
    let createdAt: Int64
    let flushCount: Int
    var failure: String?
    var poll = OwnershipPoll()
    var keysSent = 0
    var bytesSent = 0

    init(name: String, slots: SlotSet, source: NodeID, target: NodeID, in migrations: SlotMigrations) {
        (self.name, self.slots, self.source, self.target) = (name, slots, source, target)
        (createdAt, flushCount) = (migrations.machine.now, migrations.node.flushCount)
    }
}
