import Configuration
import Hooks
import Keyspace
import Logging
import Node
import NodeControl
import Reactor
import Service

/// Runs one core on its thread, from making the ring to the last connection.
struct CoreThread: Sendable {
    let id: CoreID
    let cpu: CPU
    let placement: ThreadPlacement
    let node: NodeHandle
    let settings: Settings
    let sink: LogSink
    /// The listening sockets of this core.
    let listeners: [NodeListeners.Opened]
    let hashSeed: (UInt64, UInt64)
    let gate: StartGate

    /// The body of the thread.
    func run() {
        do {
            try placement.placeCore(id.index)
            var ring = try makeRing()
            let shard = try makeShard()
            enableOptions(on: &ring)
            node.runCore(
                id, ring: ring, shard: shard, settings: settings,
                listeners: listeners.map { ($0.number, $0.descriptor) }, gate: gate,
                controlPlane: StandardControlPlane.self)
        } catch {
            gate.report(id, .failed(error.description))
        }
    }

    private func makeRing() throws(CoreFailure) -> IORing {
        var ring: IORing
        do {
            ring = try gate.backend.makeRing(
                settings.ringConfiguration(coreCount: node.coreCount), settings.ioBackend, for: id)
        } catch {
            throw .noRing(error)
        }
        for listener in listeners where ListenerIndex.isTLS(listener.number) {
            let failure = node.tls.secure(listener: listener.number, on: &ring)
            guard failure == 0 else { throw .noTLS(errno: failure) }
        }
        let refusal = settings.cpuPinning ? ring.placeWorkers(on: placement.workerCPUs) : 0
        if refusal != 0 {
            sink.logger(core: id.index).notice(
                "cannot move io_uring's worker threads off CPU \(cpu.number): \(errorName(refusal))")
        }
        return ring
    }

    private func makeShard() throws(CoreFailure) -> Shard {
        var memory = settings.shardConfiguration(seed: hashSeed, coreCount: node.coreCount, cpu: cpu)
        memory.placePageFeeder = { [placement, id] in placement.placePageFeeder(ofCore: id.index) }
        guard let shard = Shard(memory) else { throw CoreFailure.noAddressSpace(bytes: memory.arenaBytes) }
        return shard
    }
}

/// Why a core could not be made.
enum CoreFailure: Error, CustomStringConvertible {
    case noRing(RingError)
    case noAddressSpace(bytes: Int)
    case notBound(CPU, errno: Int32)
    case notRealtime(errno: Int32)
    case noTLS(errno: Int32)

    var description: String {
        switch self {
        case .noRing(let error): error.description
        case .notBound(let cpu, let errno):
            "a core cannot be bound to CPU \(cpu.number): \(errorName(errno)); choose other cpus, or set cpu-pinning no"
        case .notRealtime(let errno):
            "core-realtime yes: \(errorName(errno)); the node needs CAP_SYS_NICE, or ulimit -r 1"
        case .noTLS(let errno): "a core cannot prepare for TLS: \(errorName(errno))"
        case .noAddressSpace(let bytes):
            "a shard cannot reserve \(bytes) bytes of address space; lower shard-reserve or raise ulimit -v"
        }
    }
}
