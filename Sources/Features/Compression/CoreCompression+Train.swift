import Hooks
import Keyspace
import Reactor

/// The samples that a core is collecting, for one group at a time.
struct Sampling {
    let claim: NodeDictionaries.Claim
    let beganAt: Instant
    var samples = Samples()
    /// Looks for them among the values that are there. Without it they are those that are compressed next.
    var survey: StringSweep?

    /// A group with few new values is trained with what has come in this time, and gives way to others.
    static var patienceNanos: UInt64 { 5_000_000_000 }
    static var nanosMax: UInt64 { 300_000_000_000 }
}

// Collecting samples, and having dictionaries trained on them.
extension CoreCompression {
    mutating func followDictionaries(on shard: borrowing Shard, at instant: Instant) {
        if !groups.isCurrent(for: shard, node) {
            lookUpDictionaries(on: shard)
            if sweep == nil, !schedule.wantsRetry { groups.letGo() }
        }
        guard let began = sampling?.beganAt, sampling?.survey == nil,
            case let waited = instant.nanoseconds(since: began), waited > Sampling.patienceNanos
        else { return }
        if sampling?.samples.byteCount ?? 0 >= Samples.bytesMax / 8 || waited > Sampling.nanosMax { train() }
    }

    mutating func lookUpDictionaries(on shard: borrowing Shard) {
        if groups.lookUp(for: shard, node, coreCount: coreCount) { schedule.wantsRetry = true }
    }

    /// A plain value has been tried.
    mutating func learn(from value: RawSpan, packed: Int, _ group: Int, at instant: Instant) {
        guard value.byteCount >= Samples.valueBytesMin else { return }
        let name = groups[group].name
        if sampling?.claim.group == name {
            sampling?.samples.add(value)
            if sampling?.samples.isFull == true { train() }
            return
        }
        guard let wish = groups[group].watch.note(plain: value.byteCount, packed: packed) else { return }
        if let began = sampling?.beganAt {
            guard wish == .first || instant.nanoseconds(since: began) > Sampling.patienceNanos else { return }
            stopSampling()
        }
        guard let claim = node.claim(name, isFirst: wish == .first, limit: situation.limit) else { return }
        let survey = StringSweep([.fresh, .warm, .rejected, .compressed], lengths: settings.lengths)
        sampling = Sampling(claim: claim, beganAt: instant, survey: wish == .first ? survey : nil)
    }

    mutating func continueSurvey(on shard: inout Shard, _ budget: inout SliceBudget) {
        guard var sampling = sampling.take(), var survey = sampling.survey.take() else { return }
        let group = groups.index(named: sampling.claim.group)
        let isDone = survey.walk(on: &shard, &budget) { id, shard, _ in
            if shard.kind(of: id) == .string, groups.index(of: id, in: shard) == group {
                sampling.samples.add(shard.value(of: id))
            }
            return !sampling.samples.isFull
        }
        sampling.survey = survey
        self.sampling = sampling
        if isDone || sampling.samples.isFull { train() }
    }

    mutating func stopSampling() { if let sampling = sampling.take() { node.giveUp(sampling.claim) } }

    private mutating func train() {
        guard let sampling = sampling.take() else { return }
        let (node, settings, claim, samples) = (node, settings, sampling.claim, sampling.samples)
        actions.append(.runBlocking(on: node.thread) { node.train(claim, on: samples, settings) })
    }

    /// A training that this core has asked for is over.
    package mutating func finish(_ training: Training) {
        counts.trainings += 1
        counts.trainingNanos += training.nanos
        guard let group = groups.index(named: training.group) else { return }
        guard let dictionary = training.dictionary else { return groups[group].watch.noteFailure() }
        groups.keep(dictionary, for: group)
    }
}
