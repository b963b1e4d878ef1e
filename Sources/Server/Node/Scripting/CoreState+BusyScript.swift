import Commands
import Hooks
import Scripting
import Wire

// Scripts that take long: they can be killed, and after `busy-reply-threshold` other clients get BUSY.
extension CoreState {
    /// Between the time slices of a script that has run for so long.
    mutating func watchLongScript(_ run: inout RunningScript, millis: UInt64) {
        if !run.isLong, let copy = run.arguments {
            run.isLong = true
            let command = (0..<copy.ranges.count).map { copy.arguments[$0].copied() }
            node.scripting.running.add(
                LongScripts.Entry(
                    run.request.script, command: command, startedMillis: run.time.rawValue,
                    hasWritten: run.hasWritten),
                on: id.index)
            followBusyScripts()
            if coreCount > 1, run.request.script.reach == .declared { narrowLocks(of: run, copy.arguments) }
        }
        guard !run.isOverdue, tuning.scripts.busyMillis > 0, millis >= tuning.scripts.busyMillis else {
            return
        }
        run.isOverdue = true
        node.scripting.running.markOverdue(on: id.index)
        logger.warning(
            "script \(String(decoding: run.request.script.name, as: UTF8.self)) has run for \(millis) ms; other clients get BUSY"
        )
        tellAllCores { $0.followBusyScripts() }
    }

    private func declaredKeys(of command: CommandID, _ arguments: Arguments) -> [Locks.Key] {
        command.keyIndices(in: arguments).map { Locks.Key(hash: shard.hash(arguments[$0]).rawValue) }
    }

    /// A long script that uses only declared keys keeps those, and frees the rest of its shards. Each shard locks all of the keys:
    /// the running core finds a command's journal block by its key, and no other script can start where a key is held.
    private mutating func narrowLocks(of run: RunningScript, _ arguments: Arguments) {
        let isQueued = run.request.flags.contains(.holdsKeys)
        guard let holder = run.holder, holder.lockedKeys == nil, let step = holder.step,
            let keys = isQueued
                ? holder.transaction?.declaredKeys : declaredKeys(of: run.request.command, arguments),
            !keys.isEmpty
        else { return }
        holder.lockedKeys = Set(keys)
        if step.work.hold === scripting.stepHolder { exclusive.end() }
        for part in step.parts where part.keyIndices == nil { tell(part.core) { $0.narrow(step, to: keys) } }
    }

    mutating func forgetLongScript(_ run: RunningScript) {
        node.scripting.running.remove(on: id.index)
        followBusyScripts()
        if run.isOverdue { tellAllCores { $0.followBusyScripts() } }
    }

    private mutating func followBusyScripts() {
        if mustYieldToScript { conditions.insert(.busyScript) } else { conditions.remove(.busyScript) }
        if pause.isForTransaction { letPausedGo() }
    }

    /// With one core, commands such as CONFIG SET count on nothing else being under way, so they wait for any
    /// suspended script.
    var mustYieldToScript: Bool {
        coreCount == 1 ? node.scripting.running.oldest != nil : node.scripting.running.busyError != nil
    }
}
