import Hooks
import Reactor
import Wire

extension Core where Ring: ~Copyable {
    /// Hands each connection's replies to the ring, at most one send in flight per connection: everything that
    /// comes meanwhile gathers in the reply buffer and leaves with the next one. Then closes what has to close.
    mutating func flush() {
        state.base.slice.timer.enter(.replies)
        state.prepareMail()
        if !state.own.blocks.served.isEmpty {
            // Whoever learns of the writes from another core must have their invalidations by then.
            if state.own.shard.observation.tracking.hasClients { sendMail() }
            state.countDownBlocks()
        }
        if state.base.active.contains(.replication) {
            state.base.slice.timer.enter(.replication)
            flushFeeds()
        }
        if state.writesAOF || state.own.feedsAOF {
            state.base.slice.timer.enter(.aof)
            writeAOF()
        }
        state.base.slice.timer.enter(.replies)
        if state.own.feedsAOF { state.clients.followAOF(state.base) }
        // No client may see an effect of this turn before its fence.
        if state.base.office.needsFence { sendMail() }
        let hasSamples = !state.sampler.samples.isEmpty
        if hasSamples { state.sampler.advance(state.clients.connections) }
        for index in state.clients.flushList.indices { flush(state.clients.flushList[index]) }
        if hasSamples {
            state.sampler.finish(
                state.clients.connections, at: ring.now(), into: &state.base.statistics.requests)
        }
        state.clients.flushList.removeAll(keepingCapacity: true)
        closeAsked()
        if !state.links.queued.isEmpty { flushLinks() }
        performSnapshotSteps()
        sendMail()
    }

    private mutating func flush(_ index: ConnectionIndex) {
        state.clients.connections[index].leaveFlushList()
        if state.own.feedsAOF { state.clients.settleWrittenEnd(index) }
        if state.clients.connections[index].dropsOutput {
            state.clients.connections[index].dropOutput()
            return state.closeIfDone(index)
        }
        let flags = state.clients.connections[index].flags
        guard flags.isDisjoint(with: [.sending, .closing, .primaryLink, .awaitsReplicas, .awaitsSnapshot]),
            flags.contains(.open)
        else { return }
        guard !state.clients.connections[index].reply.buffer.isEmpty else {
            state.clients.takeBackBuffer(of: index, state.base)
            if flags.contains(.holdsBudget) { state.recountFlight(index) }
            state.closeIfDone(index)
            return
        }
        if state.holdsBack(index) { return }
        // No part of EXEC's reply leaves before the transaction is in the journal.
        if state.own.effects.isOn, flags.contains(.executing) { return }
        var hasPins = false
        while true {
            hasPins = state.clients.connections[index].pins.queuedBytes > 0
            if flags.contains(.hasWaitingReads) || state.own.feedsAOF {
                guard state.beginPartialSend(index) else { return }
            } else {
                state.clients.connections[index].beginSend()
            }
            if hasPins { state.clients.connections[index].beginSendingPins() }
            if !flags.contains(.memcached) || state.translateMemcachedReplies(index) { break }
            // That part has been translated to nothing, so no finished send will ask for the rest.
            guard !state.clients.connections[index].reply.buffer.isEmpty,
                !state.clients.connections[index].flags.contains(.closing)
            else { return }
        }
        state.base.statistics.counters.sends &+= 1
        if hasPins, let parts = unsafe state.clients.connections[index].parts() {
            return unsafe ring.send(state.clients.connections[index].socket, parts: parts)
        }
        // The buffer belongs to the connection and is not touched before `.sent`, `.sendFailed` or `.closed`.
        let isAwaited = state.base.isStopping || flags.contains(anyOf: .waitingForSend)
        unsafe ring.send(
            state.clients.connections[index].socket, state.clients.connections[index].inFlight.unsafeBytes,
            isAwaited: isAwaited
        )
    }

    private mutating func closeAsked() {
        if !state.clients.receiveList.isEmpty { changeReceiving() }
        guard !state.clients.closeList.isEmpty else { return }
        for socket in state.clients.closeList { ring.close(socket) }
        state.clients.closeList.removeAll(keepingCapacity: true)
    }

    private mutating func changeReceiving() {
        // The next requests will wait too, and have to stay in their sockets.
        if state.clients.flight.waiterCount > 0 { ring.receiveSingly(true) }
        // Who is being closed receives nothing more, and the ring knows nothing of it any more.
        for change in state.clients.receiveList
        where state.clients.isCurrent(change.socket)
            && !state.clients.connections[change.socket.index].flags.contains(.closing)
        {
            if change.isPause {
                ring.pauseReceiving(change.socket)
            } else {
                ring.startReceiving(change.socket)
            }
        }
        state.clients.receiveList.removeAll(keepingCapacity: true)
    }

    /// Publishes the turn's mail, and wakes the cores that sleep over theirs.
    private mutating func sendMail() {
        guard state.base.coreCount > 1 else { return }
        if !state.monitors.isEmpty { state.mailMonitorLines() }
        if state.own.journaling.mustWakeAOF || state.own.feedsAOF { wakeAOFWriter() }
        for core in state.own.takeSleepingDebtors(state.base) {
            state.base.statistics.counters.wakesSent += 1
            ring.wake(state.peers[core.index])
        }
        if !state.base.outbox.isEmpty || state.base.office.needsFence {
            postMail()
        } else {
            noteSituation(
                "the last requests behind a step run in a turn without mail",
                if: state.base.office.hasWaitingAtGate && !state.own.locks.hasWaitingAtGate)
            state.own.noteGate(&state.base)
        }
    }

    mutating func postMail() {
        state.publishMail()
        for index in state.base.outbox.posted.indices { wakeIfAsleep(state.base.outbox.posted[index]) }
    }

    mutating func wakeIfAsleep(_ core: CoreID) {
        guard core != state.base.id, state.base.office.mustWake(core) else { return }
        state.base.statistics.counters.wakesSent += 1
        ring.wake(state.peers[core.index])
    }
}

extension Connection {
    fileprivate mutating func beginSendingPins() { pins.beginSend(of: inFlight.count) }

    /// Nil if no pinned value is in flight.
    @unsafe fileprivate func parts() -> [UnsafeRawBufferPointer]? {
        unsafe pins.sendingBytes > 0 ? pins.parts(of: inFlight) : nil
    }
}
