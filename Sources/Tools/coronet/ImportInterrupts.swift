import Glibc
import Synchronization

/// What signals mean while an import runs. It should not just end, because it has to end the target's import mode.
struct ImportInterrupts {
    struct Abort: Error, CustomStringConvertible {
        let signal: Int32
        /// An earlier signal had asked it to finish.
        let wasFinishing: Bool

        var description: String { "interrupted" }
    }

    private static let count = Atomic(0)
    private static let last = Atomic<Int32>(0)
    /// The other signals that people and programs send, and that would end the process.
    private static let rareSignals = [SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM]

    /// The signals that this handles.
    let signals: [Int32]
    private let follows: Bool

    init(follows: Bool) {
        self.follows = follows
        // `nohup` has SIGHUP ignored.
        signals = [SIGINT, SIGTERM] + Self.rareSignals + (signal(SIGHUP, SIG_IGN) == nil ? [SIGHUP] : [])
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

    /// While deadlines are set right.
    static func ignoreAll() {
        for number in [SIGINT, SIGTERM, SIGHUP, SIGPIPE, SIGTSTP] + rareSignals { signal(number, SIG_IGN) }
    }

    /// With `--follow`, the first SIGINT or SIGTERM asks to finish. Any other signal throws `Abort`.
    func asksToFinish() throws -> Bool {
        let (count, last) = (Self.count.load(ordering: .acquiring), Self.last.load(ordering: .relaxed))
        guard count > (follows && [SIGINT, SIGTERM].contains(last) ? 1 : 0) else { return count > 0 }
        throw Abort(signal: last, wasFinishing: count > 1 && follows)
    }
}
