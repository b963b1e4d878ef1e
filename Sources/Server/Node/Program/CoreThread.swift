import Hooks
import Keyspace
import Configuration
import Logging
import Reactor
import Scripting

/// Runs one core on its thread, from making the ring to the last connection.
struct CoreThread: Sendable {
    let id: CoreID
    let cpu: CPU
    /// Where the kernel does what would hold up the core.
    let workerCPUs: [CPU]
    let node: NodeContext
    let settings: Settings
    /// Listening descriptors of this core, by door.
    let listeners: [Doors.Opened]
    let hashSeed: (UInt64, UInt64)
    let gate: StartGate

    /// The body of the thread.
    func run() {
        // First of all, so that the memory it touches is near.
        let refusal = settings.cpuPinning ? Affinity.pinThisThread(to: cpu) : 0
        guard refusal == 0 else {
            return gate.report(id, .failed(CoreFailure.notBound(cpu, errno: refusal).description))
        }
        if settings.realtime == .yes {
            // Only to know that it may: it does so once it has been seen to rest.
            let refusal = Affinity.runThisThreadFirst()
            guard refusal == 0 else {
                return gate.report(id, .failed(CoreFailure.notRealtime(errno: refusal).description))
            }
            Affinity.shareProcessorOfThisThread()
        } else {
            Affinity.shortenSliceOfThisThread()
        }
        do {
            var core = try makeCore()
            enableRingOptions(on: &core)
            core.state.snapshots.warmUp()
            core.state.openScriptClient(on: core.ring.reserveSocket())
            gate.report(id, .running(core.ring.wakeHandle, core.ring.features))
            guard gate.waitForAll(id) else { return }
            core.state.diagnostics.ringFeatures = core.ring.features
            core.state.listenerNumbers = listeners.map(\.number)
            core.state.peers = gate.wakeHandles
            for listener in listeners { core.ring.listen(on: listener.descriptor, index: listener.number) }
            core.state.awaitsStart = true
            core.state.beginStartIfPrepared()
            core.loop()
            core.state.abandonZeroCopyBuffers()
        } catch {
            gate.report(id, .failed(error.description))
        }
    }

    private func makeCore() throws(CoreFailure) -> Core<IORing> {
        var ring: IORing
        do {
            ring = try gate.backend.makeRing(settings.ringConfiguration, settings.ioBackend, for: id)
        } catch {
            throw .noRing(error)
        }
        for listener in listeners where ListenerIndex.isTLS(listener.number) {
            let failure = node.tls.secure(listener: listener.number, on: &ring)
            guard failure == 0 else { throw .noTLS(errno: failure) }
        }
        let refusal = settings.cpuPinning ? ring.placeWorkers(on: workerCPUs) : 0
        if refusal != 0 {
            node.sink.logger(core: id.index).notice(
                "cannot move io_uring's worker threads off CPU \(cpu.number): \(errorName(refusal))")
        }
        let memory = settings.shardConfiguration(seed: hashSeed, coreCount: node.coreCount, cpu: cpu)
        guard let shard = Shard(memory) else { throw CoreFailure.noAddressSpace(bytes: memory.arenaBytes) }
        node.usedBytesAtStart.add(shard.usedBytes, ordering: .relaxed)
        return Core(
            ring: ring, state: CoreState(id: id, node: node, shard: shard, tuning: CoreTuning(settings)))
    }
}

extension Core where Ring: ~Copyable {
    /// Turns until the node stops, then until what is in flight is finished.
    mutating func loop() {
        let node = state.node
        while !node.isStopping.load(ordering: .relaxed) { turn() }
        drain()
    }

    /// Accepts nothing more, answers what has been asked, closes everybody, within `shutdown-timeout`. A core whose own
    /// clients have gone stays until all have: those of the others may be waiting for what it owns. And until no write over
    /// several shards is under way, whether or not its client is still there: half of it would come back at the next start.
    private mutating func drain() {
        for index in state.listenerNumbers { ring.stopListening(index: index) }
        // While data is loaded nobody is served, and behind a load that has failed some would wait for ever.
        let patience = state.tuning.shutdownSeconds
        let seconds = state.conditions.contains(.loading) ? min(1, patience) : patience
        let end = ring.now().advanced(byMillis: UInt64(seconds) * 1000)
        state.isStopping = true
        state.holdExpiry(true)
        state.panel.keys.store(state.shard.keyCount, ordering: .relaxed)
        while ring.now() < end {
            turn()
            // It may never end, and none of its writes is in the journal.
            if state.node.scripting.running.busyError != nil { break }
            state.closeIdleConnections()
            let isDrained = state.connectionCount == 0 && state.outbox.isEmpty
            state.panel.keys.store(state.shard.keyCount, ordering: .relaxed)
            state.panel.isDrained.store(isDrained, ordering: .releasing)
            if isDrained, state.node.isDrained, state.node.multiWrites.areDone, state.replicasHaveCaughtUp {
                break
            }
        }
        finishLog()
        // One turn more: what the last one asked for still has to reach the kernel.
        turn()
    }
}
