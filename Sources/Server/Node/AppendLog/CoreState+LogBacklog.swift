import Reactor

extension CoreState {
    /// While the disk takes no more, writes wait, on all cores: a client that does not wait for its replies would fill the
    /// memory with what is still to be written. Not where they are refused, since it has failed.
    mutating func limitLogBacklog() {
        let bytes = log.pending.count + log.inFlight.count
        let isBehind =
            !log.stream.hasFailed
            && bytes > (log.isBehind ? tuning.log.backlogBytesMax / 2 : tuning.log.backlogBytesMax)
        guard isBehind != log.isBehind else { return }
        log.isBehind = isBehind
        node.persistence.coresCongested.add(isBehind ? 1 : -1, ordering: .relaxed)
    }
}
