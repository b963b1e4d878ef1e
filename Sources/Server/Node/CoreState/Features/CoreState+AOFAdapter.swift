import Hooks

extension CoreState {
    var isAOFInUse: Bool { own.feedsAOF || aof.isInUse }

    /// On the first core: whether the other cores know all that they need to write the AOF.
    var mayShareAOF: Bool {
        own.feedsAOF && !base.isStopping && !base.conditions.contains(.loading)
            && replication.hasSteadyPosition
    }

    /// Whether this core owns an AOF. Every turn asks, so it is one test of a stored field.
    @inline(__always)
    var writesAOF: Bool { if case .off = aof.writer.standing { false } else { true } }

    // MARK: The journal

    /// Hands the AOF's writer all that is new in the journal, with the replication position that it reaches.
    /// - Parameters:
    ///   - isCut: the file ends here, so it needs all that is reserved.
    ///   - isLast: the node stops.
    package mutating func readJournalForAOF(isCut: Bool = false, isLast: Bool = false) {
        own.publishEffects(base)
        aof.takeWriterBack()
        guard aof.readsJournal else { return }
        // A new history must not be saved with an offset of the old one.
        if isCut || replication.isPositionDue { base.node.journal.awaitWriters() }
        guard aof.hasUnreadJournal || isLast || replication.isPositionDue else { return }
        let tip = base.node.journal.tip
        // During a full sync the AOF still holds the old data.
        let isLoading = base.conditions.contains(.loading)
        if !isLoading { replication.isPositionDue = false }
        let position = isLoading ? nil : replication.positionToSave(at: tip.offset)
        aof.readJournal(
            upTo: tip.position, position: position, keyCountAtStop: isLast ? publishedKeyCount : nil,
            at: base.now)
    }

    package mutating func closeAOFCursor(isLast: Bool) {
        readJournalForAOF(isCut: true, isLast: isLast)
        aof.closeCursor()
    }

    // MARK: Settings

    mutating func applyAOFSettings() {
        aof.apply(base.tuning.log, latencyCyclesMin: base.tuning.latencyCycles)
        controlPlane.performAOFActions(on: &self)
    }

    // MARK: WAITAOF

    /// False if the client is not in WAITAOF.
    mutating func cutAOFWaitShort(of client: ClientID) -> Bool {
        guard aof.cutWaitShort(of: client) else { return false }
        controlPlane.performAOFActions(on: &self)
        return true
    }

    // MARK: The node's start

    /// The first thing that a core does once it is decided what the node starts from; until then clients wait.
    mutating func beginStartIfPrepared() {
        guard !base.node.aof.isPreparing.load(ordering: .acquiring), !base.isStopping else {
            base.conditions.insert(.loading)
            return
        }
        awaitsStart = false
        beginStart()
    }

    mutating func beginStart() {
        let loadJob = base.node.persistence.load.withLock { $0 }
        if let loadJob { beginLoading(loadJob) }
        if !aof.beginStart(), loadJob?.mayResumeStream(on: base.node.disk) == true {
            own.shard.isReplaying = true
        }
        controlPlane.performAOFActions(on: &self)
        if base.id == .first, loadJob == nil { continueStart() }
    }

    /// The snapshot that the node starts from has been loaded, or there is none. On the first core.
    package mutating func continueStart() {
        aof.snapshotLoaded(stripeWidth: base.stripeWidth, databaseCount: base.tuning.databases)
        controlPlane.performAOFActions(on: &self)
    }
}
