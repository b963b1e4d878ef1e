import Cluster
import Configuration
import Hooks
import Keyspace
import Reactor
import Service

/// A node whose cores all run on the caller's thread, one turn at a time, for measurements at core counts that the host
/// does not have.
///
/// The caller supplies the ring type, so that this module holds no second specialisation of the event loop.
package final class SteppedNode<Ring: RingDriver & ~Copyable> {
    package enum Failure: Error { case noLogSink, noAddressSpace, unusableAOF }

    private final class Member {
        var core: Core<Ring>

        init(
            _ id: CoreID, of node: NodeContext, ring: consuming Ring, shard: consuming Shard,
            tuning: CoreTuning, controlPlane: any ControlPlane.Type
        ) {
            core = Core(
                ring: ring,
                state: CoreState(id: id, node: node, shard: shard, tuning: tuning, controlPlane: controlPlane)
            )
        }

        // Functions of their own: the compiler's ownership check takes long where a `Core` is used in a loop of a long function.
        func connect(toPeers count: Int) {
            core.state.peers = (0..<count).map { WakeHandle(rawValue: Int32($0)) }
            core.ring.listen(on: -1, index: ListenerIndex.main.listener(address: 0))
            core.ring.listen(on: -1, index: ListenerIndex.bus.listener(address: 0))
        }

        func start() { core.state.beginStart() }
    }

    private var members: [Member] = []

    /// Starts the cores. Their work takes no time: no slice of a turn ends by the processor's clock.
    /// - Parameters:
    ///   - arenaBytes: the address space of each shard.
    ///   - makeRing: the ring of a core, which listens for clients at index 0 and whose wake handle is the core's number.
    package init(
        cores count: Int, directives: [String: String], arenaBytes: Int, disk: any Disk, seed: UInt64 = 1,
        controlPlane: any ControlPlane.Type, makeRing: (Int) -> Ring
    ) throws(Failure) {
        var store = SettingsStore()
        for (name, value) in directives { store.assume(name, value) }
        guard let sink = try? LogSink(path: "", format: .plain, level: .warning) else { throw .noLogSink }
        let settings = Settings(store)
        let cluster = settings.cluster.isOn ? try? ClusterContext(settings, disk: disk, seed: seed) : nil
        let node = NodeContext(
            coreCount: count, identity: .new(coreCount: count), store: store, sink: sink, corePorts: [],
            disk: disk, cluster: cluster)
        if settings.log.isOn, !node.aof.prepareStart(settings, node.logger) { throw .unusableAOF }
        var memory = ShardConfiguration(hashSeed: (1, 2), startMicros: 1)
        (memory.arenaBytes, memory.hugePages) = (arenaBytes, false)
        var tuning = CoreTuning(settings)
        tuning.ignoreProcessorTime()
        (tuning.realtime, tuning.isProtected) = (.no, false)
        for index in 0..<count {
            guard let shard = Shard(memory) else { throw .noAddressSpace }
            members.append(
                Member(
                    CoreID(index), of: node, ring: makeRing(index), shard: shard, tuning: tuning,
                    controlPlane: controlPlane))
            members[index].connect(toPeers: count)
        }
        for member in members { member.start() }
    }

    /// One iteration of a core's event loop.
    package func turn(core: Int) { members[core].core.turn() }

    /// Lets a core fall asleep as its next turn would. Returns when it wakes by itself.
    package func sleep(core: Int) -> Instant { members[core].core.state.deadlineOfSleep() }

    /// The core that owns a key.
    package func owner(of key: RawSpan) -> Int { members[0].core.state.base.owner(of: key).index }

    /// Sets `maxmemory` on all cores.
    package func limitMemory(to bytes: Int) {
        for member in members {
            var tuning = member.core.state.base.tuning
            tuning.maxMemory = bytes
            member.core.state.take(tuning)
        }
    }

    /// Bytes that count toward `maxmemory`.
    package var usedBytes: Int { members[0].core.state.base.node.usedBytes }

    package var evictedKeys: Int { members.reduce(0) { $0 + Int($1.core.state.own.shard.evicted) } }

    /// A counter, summed over the cores.
    package func sum(_ counter: (CoreCounters) -> UInt64) -> Int {
        members.reduce(0) { $0 + Int(counter($1.core.state.base.statistics.counters)) }
    }
}
