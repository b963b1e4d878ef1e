import Glibc
import Reactor

/// A process that does not outlive this one, even if this one is killed with SIGKILL.
///
/// Its standard input is a pipe whose only writer is this process, set up for signal-driven I/O with SIGTERM as the
/// signal (fcntl(2), F_SETSIG). Nothing is ever written, so the only event is the kernel closing the pipe on our exit.
/// It has its own process group, so that Ctrl-C reaches the parent alone.
package final class ChildProcess {
    let id: pid_t
    private let lifeline: Int32
    private var waitStatus: Int32?

    /// - Parameter log: The file to which standard output and standard error are appended.
    package init(_ arguments: [String], log: String) throws {
        // An inherited SIG_IGN would discard the exit status.
        signal(SIGCHLD, SIG_DFL)
        var ends: [Int32] = [-1, -1]
        // Safe: pipe fills the two integers.
        guard unsafe pipe(&ends) == 0 else { throw AdminError("cannot create a pipe: \(errorName(errno))") }
        let input = ends[0]
        defer { close(input) }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        var child: pid_t = 0
        var failure = Self.spawn(arguments, input: input, log: log, id: &child)
        // F_SETSIG, which the Glibc module does not export.
        let setSignal: Int32 = 10
        for (command, value) in [(F_SETOWN, child), (setSignal, SIGTERM), (F_SETFL, O_ASYNC)]
        where failure == 0 && fcntl(input, command, value) != 0 {
            failure = errno
            kill(child, SIGKILL)
        }
        guard failure == 0 else {
            close(ends[1])
            throw AdminError("cannot start \(arguments[0]) with its output in \(log): \(errorName(failure))")
        }
        id = child
        lifeline = ends[1]
    }

    deinit { close(lifeline) }

    /// Collects the process if it has ended.
    var isRunning: Bool {
        var status: Int32 = 0
        // Safe: waitpid fills the integer.
        if waitStatus == nil, unsafe waitpid(id, &status, WNOHANG) == id { waitStatus = status }
        return waitStatus == nil
    }

    var hasFailed: Bool { !isRunning && waitStatus != 0 }

    /// Such as "was killed by signal 9".
    var outcome: String {
        guard let status = waitStatus else { return "is running" }
        let number = status & 0x7f
        return number == 0 ? "exited with status \(status >> 8)" : "was killed by signal \(number)"
    }

    package func send(_ signal: Int32) {
        if isRunning { kill(id, signal) }
    }

    /// Returns 0 or an errno value. Safe: the structures and copied strings live until posix_spawn has returned.
    private static func spawn(_ arguments: [String], input: Int32, log: String, id: inout pid_t) -> Int32 {
        var actions = unsafe posix_spawn_file_actions_t()
        unsafe posix_spawn_file_actions_init(&actions)
        defer { unsafe posix_spawn_file_actions_destroy(&actions) }
        unsafe posix_spawn_file_actions_adddup2(&actions, input, 0)
        unsafe posix_spawn_file_actions_addopen(&actions, 1, log, O_WRONLY | O_CREAT | O_APPEND, 0o644)
        unsafe posix_spawn_file_actions_adddup2(&actions, 1, 2)
        var attributes = posix_spawnattr_t()
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe posix_spawnattr_destroy(&attributes) }
        unsafe posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETPGROUP))
        var vector: [UnsafeMutablePointer<CChar>?] = unsafe []
        for argument in arguments { unsafe vector.append(strdup(argument)) }
        defer { for index in arguments.indices { unsafe free(vector[index]) } }
        unsafe vector.append(nil)
        return unsafe posix_spawn(&id, arguments[0], &actions, &attributes, vector, environ)
    }
}
