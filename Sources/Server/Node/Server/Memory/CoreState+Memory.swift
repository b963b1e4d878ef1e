import CShims
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

extension CoreState {
    /// MEMORY USAGE key [SAMPLES count]: a data command, but for its name and where its key stands.
    mutating func memoryUsage(_ slot: Int, _ call: borrowing Call) -> Progress {
        let key = call.arguments[2]
        let keyed = Call(
            call.command, call.arguments, hash: shard.hash(key), database: call.database, now: call.now,
            flags: call.flags)
        let owner = owner(of: key)
        return owner == id ? executeInTurn(slot, keyed) : hop(slot, keyed, to: owner)
    }

    /// MEMORY STATS
    mutating func memoryStats(_ slot: Int) -> Progress {
        askAllCores(slot: slot) {
            $0.report()
        } finish: { state, cores, reply in
            MemoryStats(state.nodeReport(cores)).write(to: &reply)
        }
    }

    /// MEMORY DOCTOR
    mutating func memoryDoctor(_ slot: Int) -> Progress {
        askAllCores(slot: slot) {
            $0.report()
        } finish: { state, cores, reply in
            reply.verbatim(MemoryDoctor(state.nodeReport(cores)).text)
        }
    }

    /// MEMORY PURGE
    mutating func memoryPurge(_ slot: Int) -> Progress {
        askAllCores(slot: slot) {
            $0.shard.purge()
            $0.purgeSnapshotMemory()
        } finish: { _, _, reply in
            // And what buffers of long replies have left in the C library's heaps.
            _ = malloc_trim(0)
            reply.ok()
        }
    }
}
