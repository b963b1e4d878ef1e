import Configuration
import Hooks
import Keyspace
import Reactor
import Wire

extension NodeHandle {
    /// Runs a core on the calling thread until the node has stopped.
    ///
    /// `Core<IORing>` is instantiated here because the compiler specialises the loop only inside this module.
    package func runCore(
        _ id: CoreID, ring: consuming IORing, shard: consuming Shard, settings: Settings,
        listeners: [(number: Int, descriptor: Int32)], gate: StartGate, controlPlane: any ControlPlane.Type
    ) {
        context.memory.addStartupBytes(shard.usedBytes)
        var core = Core(
            ring: ring,
            state: CoreState(
                id: id, node: context, shard: shard, tuning: CoreTuning(settings), controlPlane: controlPlane)
        )
        core.state.snapshots.warmUp()
        core.state.openScriptClient(on: core.ring.reserveSocket())
        gate.report(id, .running(core.ring.wakeHandle, core.ring.features))
        guard gate.waitForAll(id) else { return }
        core.state.admin.ringFeatures = core.ring.features
        core.state.listenerNumbers = listeners.map(\.number)
        core.state.peers = gate.wakeHandles
        for listener in listeners { core.ring.listen(on: listener.descriptor, index: listener.number) }
        core.state.awaitsStart = true
        core.state.beginStartIfPrepared()
        core.loop()
    }
}
