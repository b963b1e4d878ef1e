import Hooks
import Reactor
import Synchronization

/// The scripts that have outlasted their first time slice, at most one per core. Shared. Short scripts never come here.
package final class LongScripts: Sendable {
    package struct Entry: Sendable {
        package let script: Script
        /// The EVAL or FCALL.
        package let command: [[UInt8]]
        package let startedMillis: Int64
        package var hasWritten: Bool
        /// It has run for longer than `busy-reply-threshold`.
        package var isOverdue = false
        package var isKilled = false
        /// The client that has sent it.
        package var caller: (core: CoreID, socket: SocketID)?

        package init(_ script: Script, command: [[UInt8]], startedMillis: Int64, hasWritten: Bool) {
            self.script = script
            self.command = command
            self.startedMillis = startedMillis
            self.hasWritten = hasWritten
        }
    }

    private let entries = Mutex<[Int: Entry]>([:])

    /// How many entries there are, for those who must not take the lock.
    private let count = Atomic<Int>(0)

    package init() {}

    package var isEmpty: Bool { count.load(ordering: .relaxed) == 0 }

    /// The clients whose scripts these are.
    package var callers: [(core: CoreID, socket: SocketID)] {
        entries.withLock { $0.values.compactMap(\.caller) }
    }

    /// The one that has run longest.
    package var oldest: Entry? { entries.withLock { $0.values.min { $0.startedMillis < $1.startedMillis } } }

    /// What other clients are told while a script is overdue; nil if none is.
    package var busyError: String? {
        entries.withLock { $0.values.first { $0.isOverdue && !$0.isKilled } }.map(Self.busyError)
    }

    private static func busyError(_ entry: Entry) -> String {
        let kill = entry.script.isFunction ? "FUNCTION KILL" : "SCRIPT KILL"
        return "BUSY Redis is busy running a script. You can only call \(kill) or SHUTDOWN NOSAVE."
    }

    private func set(_ entry: Entry?, on core: Int) {
        entries.withLock {
            $0[core] = entry
            count.store($0.count, ordering: .relaxed)
        }
    }

    package func add(_ entry: Entry, on core: Int) { set(entry, on: core) }
    package func remove(on core: Int) { set(nil, on: core) }
    package func markOverdue(on core: Int) { entries.withLock { $0[core]?.isOverdue = true } }
    package func isKilled(on core: Int) -> Bool { entries.withLock { $0[core]?.isKilled == true } }

    /// Before a script's first write. False if it has been killed: then it must not write.
    package func beginWriting(on core: Int) -> Bool {
        entries.withLock {
            guard $0[core]?.isKilled == false else { return false }
            $0[core]?.hasWritten = true
            return true
        }
    }

    /// SCRIPT KILL, FUNCTION KILL: marks all of that kind that have not written.
    package func kill(functions: Bool) throws(ScriptError) {
        let refusal = entries.withLock { entries -> String? in
            guard let any = entries.values.first else { return "NOTBUSY No scripts in execution right now." }
            let named = entries.filter { $0.value.script.isFunction == functions }
            guard !named.isEmpty else { return Self.busyError(any) }
            let killable = named.filter { !$0.value.hasWritten }
            for core in killable.keys { entries[core]?.isKilled = true }
            guard killable.isEmpty else { return nil }
            return "UNKILLABLE The script has already written. Wait for it to end, or use SHUTDOWN NOSAVE."
        }
        if let refusal { throw ScriptError(refusal) }
    }
}
