import CShims
import Commands
import Glibc
import Hooks
import Logging

extension CoreState {
    mutating func reportWarnings() {
        let lines = admin.takeWarnings(
            base.statistics, maxClients: base.tuning.maxClients, isProtected: admitsLoopbackOnly)
        for line in lines { base.logger.warning("\(line)") }
        guard base.id == .first else { return }
        for point in base.node.holdPoints where point.passSecond() {
            guard let task = point.diskTask else { continue }
            base.logger.warning("the disk has stalled: waiting for it to \(task)")
        }
    }

    // MARK: MEMORY

    /// MEMORY USAGE key [SAMPLES count]: a data command, but for its name and where its key stands.
    mutating func memoryUsage(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let key = call.arguments[2]
        let keyed = Call(
            call.command, call.arguments, hash: own.shard.hash(key), database: call.database, now: call.now,
            flags: call.flags)
        let owner = base.owner(of: key)
        return route(index, keyed, base.commands.profile(of: .memory), to: owner)
    }

    // MARK: DEBUG

    /// Blocks the core's thread for DEBUG SLEEP.
    package mutating func standStill() {
        let micros = base.slice.standstillMicros
        base.slice.standstillMicros = 0
        // usleep may refuse a second or more.
        if micros >= 1_000_000 { sleep(micros / 1_000_000) }
        usleep(micros % 1_000_000)
    }
}
