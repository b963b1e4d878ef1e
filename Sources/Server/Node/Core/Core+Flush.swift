import Hooks
import Reactor
import Wire

extension Core where Ring: ~Copyable {
    /// Hands each connection's replies to the ring, at most one send in flight per connection: everything that
    /// comes meanwhile gathers in the reply buffer and leaves with the next one. Then closes what has to close.
    mutating func flush() {
        state.slice.timer.enter(.replies)
        state.prepareMail()
        if state.active.contains(.replication) {
            state.slice.timer.enter(.replication)
            flushFeeds()
        }
        if state.writesAOF || state.feedsAOF {
            state.slice.timer.enter(.aof)
            writeAOF()
        }
        state.slice.timer.enter(.replies)
        if state.feedsAOF { state.followAOF() }
        // No client may see an effect of this turn before its fence.
        if state.office.needsFence { wakePeers() }
        let hasSamples = !state.sampler.samples.isEmpty
        if hasSamples { state.sampler.advance(state.connections) }
        for index in state.flushList.indices { flush(state.flushList[index]) }
        if hasSamples {
            state.sampler.finish(state.connections, at: ring.now(), into: &state.statistics.requests)
        }
        state.flushList.removeAll(keepingCapacity: true)
        closeAsked()
        if !state.links.queued.isEmpty { flushLinks() }
        performSnapshotSteps()
        wakePeers()
    }

    private mutating func flush(_ index: ConnectionIndex) {
        state.connections[index].flags.remove(.inFlushList)
        if state.feedsAOF { state.settleWrittenEnd(index) }
        if state.connections[index].dropsOutput {
            state.connections[index].dropOutput()
            return state.closeIfDone(index)
        }
        let flags = state.connections[index].flags
        guard flags.isDisjoint(with: [.sending, .closing, .primaryLink, .awaitsReplicas]),
            flags.contains(.open)
        else { return }
        guard !state.connections[index].reply.buffer.isEmpty else {
            state.closeIfDone(index)
            return
        }
        if state.holdsBack(index) { return }
        // No part of EXEC's reply leaves before the transaction is in the journal.
        if state.effects.isOn, flags.contains(.executing) { return }
        let hasLoans = state.connections[index].loans.queuedBytes > 0
        let copiesLoans = hasLoans && flags.contains(anyOf: .copiesLoans)
        if flags.contains(.hasWaitingReads) || state.feedsAOF || copiesLoans {
            guard state.beginPartialSend(index, copiesLoans: copiesLoans) else { return }
        } else {
            state.connections[index].beginSend()
        }
        if flags.contains(.memcached), !state.translateMemcachedReplies(index) { return }
        state.statistics.counters.sends &+= 1
        if hasLoans, !copiesLoans, let parts = unsafe state.connections[index].parts() {
            return unsafe ring.send(state.connections[index].socket, parts: parts)
        }
        // The buffer belongs to the connection and is not touched before `.sent`, `.sendFailed` or `.closed`.
        let isZeroCopy =
            state.connections[index].inFlight.count >= state.zeroCopyBytesMin && state.offerZeroCopy(index)
        let isAwaited =
            isZeroCopy || copiesLoans || state.isStopping || flags.contains(anyOf: .waitingForSend)
        unsafe ring.send(
            state.connections[index].socket, state.connections[index].inFlight.unsafeBytes,
            isAwaited: isAwaited
        )
    }

    private mutating func closeAsked() {
        if !state.receiveList.isEmpty { changeReceiving() }
        guard !state.closeList.isEmpty else { return }
        for socket in state.closeList { ring.close(socket) }
        state.closeList.removeAll(keepingCapacity: true)
    }

    private mutating func changeReceiving() {
        // Who is being closed receives nothing more, and the ring knows nothing of it any more.
        for change in state.receiveList
        where state.isCurrent(change.socket)
            && !state.connections[change.socket.index].flags.contains(.closing)
        {
            if change.isPause {
                ring.pauseReceiving(change.socket)
            } else {
                ring.startReceiving(change.socket)
            }
        }
        state.receiveList.removeAll(keepingCapacity: true)
    }

    /// Publishes the turn's mail, and wakes the cores that sleep over theirs.
    private mutating func wakePeers() {
        guard state.coreCount > 1 else { return }
        if !state.monitors.isEmpty { state.mailMonitorLines() }
        if state.journaling.mustWakeAOF || state.feedsAOF { wakeAOFWriter() }
        for core in state.takeSleepingDebtors() {
            state.statistics.counters.wakesSent += 1
            ring.wake(state.peers[core.index])
        }
        if !state.outbox.isEmpty || state.office.needsFence { postMail() } else { state.noteGate() }
    }

    mutating func postMail() {
        state.publishMail()
        for index in state.outbox.posted.indices { wakeIfAsleep(state.outbox.posted[index]) }
    }

    mutating func wakeIfAsleep(_ core: CoreID) {
        guard core != state.id, state.office.mustWake(core) else { return }
        state.statistics.counters.wakesSent += 1
        ring.wake(state.peers[core.index])
    }
}

extension Connection {
    @unsafe fileprivate mutating func parts() -> [UnsafeRawBufferPointer]? {
        unsafe loans.beginSend(of: inFlight)
    }
}
