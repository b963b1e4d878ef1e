import Commands
import Configuration
import Hooks
import Reactor
import Wire

extension Snapshots {
    /// DEBUG RELOAD [NOSAVE] [MERGE]: saves, empties all shards and loads the file, so only what the file holds survives.
    package func debugReload(_ arguments: Arguments, isNodeLoading: Bool, reply: inout ReplyWriter)
        -> CommandResult
    {
        // Keys that are not loaded yet would be missing in the new file.
        if isNodeLoading { return refuse(Refusal.loading, &reply) }
        var saves = true
        for index in 2..<arguments.count {
            let option = arguments[index]
            if option.spells("nosave") {
                saves = false
            } else if option.spells("noflush") {
                return refuse("ERR DEBUG RELOAD loads into an empty node only: there is no NOFLUSH", &reply)
            } else if !option.spells("merge") {
                // MERGE has no effect, since the shards are empty.
                return refuse("ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.", &reply)
            }
        }
        return .waits(.reload(saves: saves))
    }

    /// Empties all shards and loads the snapshot file, as one step. Commands on their way to several shards, or from one core to
    /// another, wait until all is loaded. On the first core.
    mutating func reload(for waiter: SnapshotWaiter, at moment: Moment) {
        guard !status.isLoading else {
            return reply(to: waiter) { $0.error("ERR a file is being loaded already" as StaticString) }
        }
        let path = settings.fileName
        let size: Int
        do throws(DiskError) {
            size = try disk.size(path)
        } catch {
            logger.warning("\(path): \(error)")
            return refuseReload(waiter)
        }
        let job = LoadJob(
            path: path, size: size, coreCount: coreCount, startedSeconds: moment.unixSeconds, waiter: waiter,
            startedAt: moment.instant)
        status.load.withLock { $0 = job }
        actions.request(.beginReload(job))
    }

    /// The snapshot file cannot be loaded.
    mutating func refuseReload(_ waiter: SnapshotWaiter) {
        reply(to: waiter) {
            $0.error("ERR Error trying to load the RDB dump, check server logs." as StaticString)
        }
    }
}
