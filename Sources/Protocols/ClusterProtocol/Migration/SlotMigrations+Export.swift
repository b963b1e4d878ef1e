/// A migration as its source sees it.
final class SlotExport: MigrationJob {
    enum Stage: Comparable, CaseIterable {
        case queued, opening, copying
        /// The target's replicas and AOF take the bulk of the keys before any request has to wait for them.
        case flushing
        case converging
        /// Requests for the slots wait from here on.
        case pausing
        case draining, confirming
        /// nodes.conf records that the target may claim the slots.
        case recording
        case committing
        /// No claim has arrived. A poll finds out whether another member has seen one.
        case resolving
        /// This node has taken a higher epoch, and a second poll spreads it.
        case revoking
    }

    var stage = Stage.queued
    var stageBegan: Int64 = 0
    var pausedAt: Int64?
    var bytesPerSecond = 0
    /// The target and its replicas.
    var targetGroup: [NodeID] = []
    /// As the target has reported them.
    var targetReplicas = 0
    var targetHasAOF = false
    /// While flushing: the last WAIT timed out.
    var awaitsReplicas = false
    /// Commands whose replies are outstanding.
    var questions: [[String]] = []
    /// The config epoch of the target's claim.
    var epoch: UInt64 = 0
    var recordedVersion = 0
}

extension SlotMigrations {
    /// Requests begin to wait when no more changed keys than this are unsent, or after `convergeMillis`.
    private static let backlogMax = 1024
    private static let convergeMillis: Int64 = 10_000
    /// The longest that requests wait before the commit, and again for the claim.
    private static let pauseMillis: Int64 = 5000
    /// The longest that the target's replicas may take for the bulk of the keys.
    private static let flushMillis: Int64 = 60_000
    private static let openMillis: Int64 = 600_000

    /// Whether the node should send keys now.
    package var wantsKeys: Bool {
        guard let stage = exports.first?.stage else { return false }
        return stage == .copying || stage == .converging || stage == .draining
    }

    /// Reports the keys sent so far. Returns whether the job has moved to its next stage.
    /// - Parameter backlog: how many keys have changed since they were sent; nil while that is unknown or the scan is incomplete.
    package func sent(keys: Int, bytes: Int, backlog: Int?) -> Bool {
        guard let job = exports.first else { return false }
        (job.keysSent, job.bytesSent) = (keys, bytes)
        guard let backlog else { return false }
        switch job.stage {
        case .copying: enter(.flushing, job)
        case .converging where backlog <= Self.backlogMax: enter(.pausing, job)
        case .draining where backlog == 0: enter(.confirming, job)
        default: return false
        }
        return true
    }

    /// The reply to the oldest unanswered `.ask`; of an array, its first element.
    package func received(_ reply: String) {
        guard let job = exports.first, !job.questions.isEmpty else { return }
        let question = job.questions.removeFirst()
        let numbers = reply.split(separator: " ").compactMap { Int($0) }.filter { $0 >= 0 }
        if question[0] != "CLUSTER" {
            guard numbers.first ?? 0 < Int(question[1]) ?? 0 else { return }
            if job.stage == .flushing, question[0] == "WAIT" {
                job.awaitsReplicas = true
            } else {
                exportFailed("the target could not confirm \(question[0])")
            }
            return
        }
        switch job.stage {
        case .opening where reply == "PENDING": break
        case .opening where numbers.count == 2:
            (job.targetReplicas, job.targetHasAOF) = (numbers[0], numbers[1] != 0)
            enter(.copying, job)
        case .flushing where job.awaitsReplicas:
            guard machine.age(job.stageBegan) < Self.flushMillis else {
                return exportFailed("the target's replicas did not catch up within \(Self.flushMillis) ms")
            }
            askToConfirm(job)
        case .flushing: enter(.converging, job)
        case .confirming where numbers.count == 1:
            job.epoch = max(machine.config.currentEpoch, UInt64(numbers[0])) &+ 1
            enter(.recording, job)
        case .committing: break
        default: exportFailed("unexpected reply from the target: \(reply.prefix(100))")
        }
    }

    /// The connection is lost, the target has replied with an error, or a limit is exceeded.
    package func exportFailed(_ reason: String) {
        guard let job = exports.first, job.stage < .resolving else { return }
        job.failure = reason
        if job.stage == .committing { enter(.resolving, job) } else { finish(job) }
    }

    /// After a restart in the middle of a commit. nodes.conf does not say which slots were moving, so all of them wait.
    func resumeCommit() {
        guard let target = machine.config.committingTo else { return }
        let job = SlotExport(
            name: "interrupted", slots: machine.myself.slots, source: machine.id, target: target, in: self)
        job.failure = "the source restarted during the commit; CLUSTER NODES shows the outcome"
        exports = [job]
        enter(.resolving, job)
    }

    func advance(_ job: SlotExport) {
        guard job.stage < .committing else { return awaitOutcome(of: job) }
        if let reason = obstacle(to: job) { return exportFailed(reason) }
        if machine.age(job.pausedAt ?? machine.now) > Self.pauseMillis {
            return exportFailed("the target and its replicas did not catch up within \(Self.pauseMillis) ms")
        }
        let age = machine.age(job.stageBegan)
        switch job.stage {
        case .queued: enter(.opening, job)
        case .opening where age > Self.openMillis: exportFailed("the target did not become ready")
        // The first retries are immediate, since the target rarely has anything to delete. Later ones are one a tick.
        case .opening where job.questions.isEmpty && (age < 20 || machine.tickedAt == machine.now):
            askToBegin(job)
        case .converging where age > Self.convergeMillis: enter(.pausing, job)
        case .recording where node.savedVersion >= job.recordedVersion && !node.holdsCommit:
            enter(.committing, job)
        default: break
        }
    }

    private func awaitOutcome(of job: SlotExport) {
        if job.slots.intersection(machine.myself.slots).isEmpty {
            if let owner = job.slots.first.flatMap(machine.owner), job.targetGroup.contains(owner.id) {
                job.failure = nil
                // The keys are about to be deleted here. Whoever replaces either node must know of the claim.
                let update = machine.message(
                    .update, .update(owner.id, configEpoch: owner.configEpoch, owner.slots))
                machine.send(update, to: machine.peers.filter { $0 !== owner })
            } else {
                job.failure = job.failure ?? "another node has taken the slots"
            }
            finish(job)
        } else if job.stage == .committing {
            if machine.age(job.stageBegan) > Self.pauseMillis {
                exportFailed("the target did not claim the slots")
            }
        } else if machine.mayBeReplaced {
            job.poll = OwnershipPoll()
        } else if job.poll.isComplete(on: machine, groups: [job.source, job.target]) {
            if job.stage == .resolving { enter(.revoking, job) } else { finish(job) }
        }
    }

    func enter(_ stage: SlotExport.Stage, _ job: SlotExport) {
        (job.stage, job.stageBegan) = (stage, machine.now)
        switch stage {
        case .queued, .converging, .draining: break
        case .opening:
            guard let target = machine.byID[job.target] else { return }
            job.targetGroup = [target.id] + machine.replicas(of: target).map(\.id)
            machine.setDiscardsStrayKeys(true)
            actions.append(.connect(job: job.name, host: target.address.ip, port: target.address.port))
            askToBegin(job)
        case .copying: actions.append(.copy(job.slots, bytesPerSecond: job.bytesPerSecond))
        case .flushing, .confirming: askToConfirm(job)
        case .pausing:
            job.pausedAt = machine.now
            machine.viewVersion += 1
            actions.append(.settleWrites(job: job.name))
        case .recording:
            (machine.config.currentEpoch, machine.config.committingTo) = (job.epoch, job.target)
            machine.changed(isDurable: true)
            job.recordedVersion = machine.fileVersion
            // A replica that replaces this node without seeing the claim must outbid it too.
            machine.announce()
        case .committing: ask(["CLUSTER", "SYNCSLOTS", "COMMIT", "\(job.epoch)"], job)
        case .resolving:
            machine.viewVersion += 1
            actions.append(.disconnect)
        case .revoking: machine.takeNewEpoch()
        }
    }

    /// While flushing, WAIT has a timeout and is repeated, so that a replica which fails meanwhile is left out.
    private func askToConfirm(_ job: SlotExport) {
        let replicas = machine.byID[job.target].map { machine.replicas(of: $0) } ?? []
        if job.awaitsReplicas, replicas.contains(where: { $0.flags.has(.failed) }) {
            job.targetReplicas = min(job.targetReplicas, replicas.count { !$0.flags.has(.failed) })
        }
        job.awaitsReplicas = false
        if job.targetReplicas > 0 {
            // Each WAIT is for the target's latest offset, so the timeout grows until it covers a replica's lag.
            let millis = job.stage == .flushing ? max(500, machine.age(job.stageBegan) / 2) : 0
            ask(["WAIT", "\(job.targetReplicas)", "\(millis)"], job)
        }
        if job.targetHasAOF { ask(["WAITAOF", "1", "0", "0"], job) }
        ask(["CLUSTER", "SYNCSLOTS", "EPOCH"], job)
    }

    private func askToBegin(_ job: SlotExport) {
        let ends = job.slots.ranges.flatMap { ["\($0.lowerBound)", "\($0.upperBound)"] }
        ask(["CLUSTER", "SYNCSLOTS", "BEGIN", job.name, "\(job.source)", "\(job.target)"] + ends, job)
    }

    private func ask(_ command: [String], _ job: SlotExport) {
        job.questions.append(command)
        actions.append(.ask(command))
    }

    func finish(_ job: SlotExport) {
        if job === exports.first {
            actions.append(.disconnect)
            if machine.config.committingTo.take() != nil { machine.changed() }
        }
        exports.removeAll { $0 === job }
        record(job)
    }
}
