import Glibc
import Synchronization

/// What signals mean while an import runs. It must not just end, because it may have postponed the target's deadlines.
struct ImportInterrupts {
    struct Abort: Error {
        let signal: Int32
        /// An earlier signal had asked it to finish.
        let wasFinishing: Bool
    }

    private static let count = Atomic(0)
    private static let last = Atomic<Int32>(0)

    /// The signals that this handles.
    let signals: [Int32]
    private let follows: Bool

    init(follows: Bool) {
        self.follows = follows
        // `nohup` has SIGHUP ignored.
        signals = [SIGINT, SIGTERM] + (signal(SIGHUP, SIG_IGN) == nil ? [SIGHUP] : [])
        for number in signals {
            signal(number) { number in
                Self.last.store(number, ordering: .relaxed)
                // The third does not wait for a server that is slow to answer.
                guard Self.count.add(1, ordering: .releasing).newValue >= 3 else { return }
                signal(number, SIG_DFL)
                raise(number)
            }
        }
    }

    /// With `--follow`, the first SIGINT or SIGTERM asks to finish. Any other signal throws `Abort`, after `beforeAbort`.
    func asksToFinish(beforeAbort: () -> Void) throws -> Bool {
        let (count, last) = (Self.count.load(ordering: .acquiring), Self.last.load(ordering: .relaxed))
        guard count > (follows && last != SIGHUP ? 1 : 0) else { return count > 0 }
        beforeAbort()
        throw Abort(signal: last, wasFinishing: count > 1 && follows)
    }
}
