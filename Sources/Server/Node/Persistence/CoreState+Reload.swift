import Persistence
import Hooks
import Keyspace
import Reactor
import Wire
import Commands

extension CoreState {
    /// DEBUG RELOAD [NOSAVE] [MERGE]: saves, empties everything and loads the file: what survives is what the file holds.
    mutating func debugReload(_ slot: Int, _ call: borrowing Call) -> Progress {
        // What is not loaded yet would be missing in the new file.
        guard !conditions.contains(.loading) else {
            connections[slot].reply.error(Refusal.loading)
            return .goOn
        }
        var saves = true
        for index in 2..<call.arguments.count {
            let option = call.arguments[index]
            if option.spells("nosave") {
                saves = false
            } else if !option.spells("merge") {
                // With what is not there any more nothing has to be merged. NOFLUSH would leave it there.
                connections[slot].reply.error(
                    option.spells("noflush")
                        ? "ERR DEBUG RELOAD loads into an empty node only: there is no NOFLUSH"
                            as StaticString
                        : "ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.")
                return .goOn
            }
        }
        if saves { return requestSave(slot, .reload) }
        let waiter = awaitDirector(slot, .reload)
        tell(Self.director) { $0.reload(waiter) }
        return .stopAfter
    }

    /// On the first core: empties all shards and loads the snapshot file, as one step. What was under way to several shards, or from
    /// one core to another, waits until all of it is loaded.
    mutating func reload(_ waiter: SaveWaiter) {
        let path = node.settings.snapshotFile
        guard node.persistence.load.withLock({ $0 }) == nil else {
            return reply(to: waiter) { $0.error("ERR a file is being loaded already" as StaticString) }
        }
        let size: Int
        do throws(DiskError) {
            size = try node.disk.size(path)
        } catch {
            node.sink.logger(core: id.index).warning("\(path): \(error)")
            return refuseReload(waiter)
        }
        let job = LoadJob(
            path: path, size: size, coreCount: coreCount, startedSeconds: now.rawValue / 1000, waiter: waiter,
            startedAt: instant)
        node.persistence.load.withLock { $0 = job }
        leaveHistoryAfterReload()
        snapshots.reloading = beginStepOnAllShards(keepsShards: true) { state in
            state.shard.empty()
            state.beginLoading(job)
        } finish: { _ in
        }
    }

    /// The snapshot file cannot be loaded.
    mutating func refuseReload(_ waiter: SaveWaiter) {
        reply(to: waiter) {
            $0.error("ERR Error trying to load the RDB dump, check server logs." as StaticString)
        }
    }
}
