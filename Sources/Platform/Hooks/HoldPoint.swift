import Reactor
import Synchronization

/// A place where the node waits for something outside it. Shared; no request passes one.
///
/// `DEBUG POINT` makes the jobs that get there wait or fail. A point in front of a disk also counts its operations, so that the health
/// report can name one that has stalled.
package final class HoldPoint: Sendable {
    package enum Setting: Equatable, Sendable {
        case open
        case held
        case failing(DiskError)
    }

    /// A disk that has finished nothing for so long counts as stalled.
    package static var stallSeconds: Int { 5 }

    package let name: String
    /// What the node waits for its disk to do, such as "sync the AOF". Nil if it waits for something else.
    package let diskTask: String?
    package let canFail: Bool

    /// 0 while it is open, negative while it is held, or else an errno value.
    private let code = Atomic<Int32>(0)
    private let reached = Atomic<Bool>(false)
    private let operations = Atomic<Int>(0)
    private let idleSeconds = Atomic<Int>(0)

    package init(_ name: String, diskTask: String? = nil, canFail: Bool = false) {
        (self.name, self.diskTask, self.canFail) = (name, diskTask, canFail || diskTask != nil)
    }

    // MARK: For DEBUG

    package var setting: Setting {
        let code = code.load(ordering: .acquiring)
        return code == 0 ? .open : code < 0 ? .held : .failing(DiskError(errno: code))
    }

    package func set(_ new: Setting) {
        guard new != setting else { return }
        reached.store(false, ordering: .releasing)
        switch new {
        case .open: code.store(0, ordering: .releasing)
        case .held: code.store(-1, ordering: .releasing)
        case .failing(let error): code.store(error.errno, ordering: .releasing)
        }
    }

    /// Whether the present setting has stopped a job, or made one fail.
    package var isReached: Bool { setting != .open && reached.load(ordering: .acquiring) }

    // MARK: For a job that has got here

    /// Whether it has to wait. All cores take a turn when the setting changes.
    package func holds() -> Bool {
        guard setting == .held else { return false }
        reached.store(true, ordering: .releasing)
        return true
    }

    /// The error that it gets in place of the disk's answer.
    package func failure() -> DiskError? {
        guard case .failing(let error) = setting else { return nil }
        reached.store(true, ordering: .releasing)
        return error
    }

    package func check() throws(DiskError) { if let error = failure() { throw error } }

    // MARK: Stalls

    package func beginOperation() { operations.add(1, ordering: .relaxed) }

    package func endOperation() {
        operations.subtract(1, ordering: .relaxed)
        idleSeconds.store(0, ordering: .relaxed)
    }

    /// Operations that have begun and not ended.
    package var operationCount: Int { operations.load(ordering: .relaxed) }

    /// Once a second, on the first core. Returns whether a stall has begun.
    package func passSecond() -> Bool {
        guard operationCount > 0 else {
            idleSeconds.store(0, ordering: .relaxed)
            return false
        }
        return idleSeconds.add(1, ordering: .relaxed).newValue == Self.stallSeconds
    }

    /// For how long operations have been under way and none has ended; nil unless that is a stall.
    package var stalledSeconds: Int? {
        let seconds = idleSeconds.load(ordering: .relaxed)
        return seconds >= Self.stallSeconds ? seconds : nil
    }
}
