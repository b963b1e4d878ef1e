import Reactor

extension Core where Ring: ~Copyable {
    /// Turns until the node stops, then until what is in flight is finished.
    mutating func loop() {
        (state.lending.mayBlock, state.lending.absenceMillis) = (true, 10)
        let node = state.base.node
        while !node.isStopping.load(ordering: .relaxed) || state.exclusive.isKept { turn() }
        drain()
    }

    /// Accepts nothing more, answers what has been asked, closes everybody, within `shutdown-timeout`. A core whose own
    /// clients have gone stays until all have: those of the others may be waiting for what it owns. And until no write over
    /// several shards is under way, whether or not its client is still there: half of it would come back at the next start.
    private mutating func drain() {
        for index in state.listenerNumbers { ring.stopListening(index: index) }
        // While data is loaded nobody is served, and behind a load that has failed some would wait for ever.
        let patience = state.base.tuning.shutdownSeconds
        let seconds = state.base.conditions.contains(.loading) ? min(1, patience) : patience
        let end = ring.now().advanced(byMillis: UInt64(seconds) * 1000)
        state.base.isStopping = true
        state.own.reclaimInvalidatedKeys()
        state.holdExpiry(true)
        state.base.panel.keys.store(state.own.shard.keyCount, ordering: .relaxed)
        // At least one turn: in it a cluster's primary tells the others what its files have.
        repeat {
            turn()
            // It may never end, and none of its writes is in the journal.
            if state.base.node.scripting.running.busyError != nil { break }
            state.closeIdleConnections()
            let isDrained = state.clients.connectionCount == 0 && state.base.outbox.isEmpty
            state.base.panel.keys.store(state.own.shard.keyCount, ordering: .relaxed)
            state.base.panel.isDrained.store(isDrained, ordering: .releasing)
            if isDrained, state.base.node.isDrained, state.base.node.multiWrites.areDone,
                state.replication.replicasHaveCaughtUp
            {
                break
            }
        } while ring.now() < end
        state.replication.warnOfLaggingReplicas()
        finishAOF()
        // One turn more: what the last one asked for still has to reach the kernel.
        turn()
    }
}
