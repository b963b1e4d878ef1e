import Configuration
import Glibc
import Hooks
import Keyspace
import Node
import Persistence
import Reactor
import Service

extension NodeProgram {
    package static var databasesMax: Int { DatabaseIndex.countMax }

    /// Loads data files into a node of one core that has no ports, and stops it again. Blocks.
    package static func load(_ trial: TrialLoad, databases: Int) -> TrialLoad.Outcome {
        var store = SettingsStore()
        let directives = [
            "databases": "\(databases)", "save": "", "io-backend": "epoll", "cpu-pinning": "no", "numa": "no",
            "receive-buffers": "16", "ring-entries": "64",
            "huge-pages": "no", "core-realtime": "no", "shard-reserve": "\(trialBytesMax / 2)",
        ]
        for (name, value) in directives { store.assume(name, value) }
        let (settings, gate) = (Settings(store), StartGate(coreCount: 1))
        guard let cpu = Affinity.allowedCPUs().first else { return .unfinished("no CPU is allowed") }
        do {
            let sink = try LogSink(path: "", format: .plain, level: .nothing)
            let node = try NodeHandle(store, settings, coreCount: 1, sink: sink, corePorts: [], listeners: [])
            node.prepare(trial)
            let placement = ThreadPlacement(coreCPUs: [cpu], coresMayMove: false, settings, sink.logger())
            let core = CoreThread(
                id: .first, cpu: cpu, placement: placement, node: node, settings: settings, sink: sink,
                listeners: [],
                hashSeed: (.random(in: 0 ... .max), .random(in: 0 ... .max)), gate: gate)
            let thread = try PinnedThread(name: "core-0") { core.run() }
            let failure = gate.open()
            // The main thread of `check` has nothing else to do, and a load has no time limit. No core waits here.
            while failure == nil, trial.outcome == nil { usleep(2000) }
            node.stop()
            gate.wakeAll()
            thread.join()
            return failure.map { .unfinished($0) } ?? trial.outcome ?? .unfinished("the node has stopped")
        } catch {
            return .unfinished("\(error)")
        }
    }

    /// The size of the trial's arena, which is twice `shard-reserve`. A check must not take the memory of a node that runs beside it.
    private static var trialBytesMax: UInt64 {
        let available =
            KernelFiles(root: "/").kibibytes("MemAvailable", of: "/proc/meminfo") ?? MachineMemory.bytes
        let granted = min(available, ControlGroups.current.memoryBytes ?? .max) / 4 * 3
        return min(granted, ProcessReport.mappedBytesMax / 4, 256 << 30) / (4 << 20) * (4 << 20)
    }
}
