import Glibc
import Reactor
import Wire

/// The operator's shell command that restarts a node, with placeholders for it.
package struct RestartCommand {
    private static let names = ["host", "hostname", "port", "id"]

    private let template: String

    package init(_ template: String) { self.template = template }

    /// The command for one node.
    ///
    /// Values come from the cluster. Quoting could not protect them: the placeholder may stand inside quotes, and ssh hands its
    /// arguments to a second shell. So only text passes that means nothing to any shell, and is no option.
    func text(for member: ClusterView.Member, at address: NodeAddress) throws -> String {
        var text = template
        for (name, value) in zip(Self.names, [address.host, member.hostname, "\(address.port)", member.id])
        where template.contains("{\(name)}") {
            guard !value.isEmpty else {
                throw AdminError("\(address) has no {\(name)}; set cluster-announce-hostname, or use {host}")
            }
            guard Self.isPlain(value) else {
                throw AdminError(
                    "the {\(name)} of a member is not plain text, so no command is run: \(TopTable.printable(value.utf8.prefix(100)))"
                )
            }
            text = text.replacing("{\(name)}", with: value)
        }
        return text
    }

    private static func isPlain(_ value: String) -> Bool {
        value.first != "-"
            && value.unicodeScalars.allSatisfy {
                $0.isASCII && ($0.properties.isAlphabetic || "0123456789.:-_%".unicodeScalars.contains($0))
            }
    }

    /// Runs it with /bin/sh on this process's terminal, so that ssh and sudo can ask for passwords.
    static func run(_ text: String, timeoutSeconds: Int) throws {
        // An inherited SIG_IGN would discard the exit status.
        signal(SIGCHLD, SIG_DFL)
        var child: pid_t = 0
        // Safe: the copied strings live until posix_spawn has returned, and waitpid fills the integer.
        let vector = unsafe [strdup("sh"), strdup("-c"), strdup(text), nil]
        let failure = unsafe posix_spawn(&child, "/bin/sh", nil, nil, vector, environ)
        for index in 0..<3 { unsafe free(vector[index]) }
        guard failure == 0 else { throw AdminError("cannot start /bin/sh: \(errorName(failure))") }
        let deadline = SystemClock.monotonic.advanced(byMillis: UInt64(timeoutSeconds) * 1000)
        var status: Int32 = 0
        while unsafe waitpid(child, &status, WNOHANG) != child {
            guard SystemClock.monotonic < deadline else {
                kill(child, SIGTERM)
                throw AdminError(
                    "the command has not ended after \(timeoutSeconds) s (see --timeout): \(text)")
            }
            usleep(20_000)
        }
        guard status != 0 else { return }
        let outcome =
            status & 0x7f == 0 ? "exited with status \(status >> 8)" : "was killed by signal \(status & 0x7f)"
        throw AdminError("the command \(outcome): \(text)")
    }
}
