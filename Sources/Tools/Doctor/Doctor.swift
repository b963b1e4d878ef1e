/// What a node needs of the machine it is about to run on, checked here and now. Reads a few small files of the
/// kernel's once, tries a ring, and judges; changes nothing, and is no part of the data path.
///
/// `Surroundings` is what was found, `Doctor.checks` is the one list of what is looked at, a `Finding` is the verdict:
/// its state, why it matters, and the command that would change it.
import Configuration
import Service

/// Examines a machine on behalf of a node with given settings.
package enum Doctor {
    /// Every check, in the order in which a report shows them: what keeps a node from starting comes first.
    static let checks: [Check] = ringChecks + limitChecks + memoryChecks + processorChecks + networkChecks

    /// One finding a check. Pure: it looks at nothing but its arguments.
    package static func examine(_ surroundings: Surroundings, for settings: Settings) -> [Finding] {
        checks.map { check in
            let verdict = check.look(surroundings, settings)
            return Finding(
                name: check.name, why: check.why,
                verdict: check.isForIOUring ? verdict.adjusted(for: settings) : verdict)
        }
    }
}

/// One thing to look at.
struct Check: Sendable {
    /// One word or two, unique.
    let name: String
    /// Only the io_uring backend depends on it.
    var isForIOUring = false
    /// Why it matters to a node, in a sentence.
    let why: String
    /// The judgement. Pure.
    let look: @Sendable (Surroundings, Settings) -> Verdict
}

/// What a check says.
enum Verdict: Equatable, Sendable {
    /// As it should be.
    case ok(String)
    /// A node runs, but slower, or smaller than it was told to be.
    case warn(String, remedy: String)
    /// A node does not start, or will be killed.
    case fail(String, remedy: String)
    /// It cannot be told from here.
    case unknown(String)

    /// A node fails for lack of io_uring only if `io-backend` demands it.
    fileprivate func adjusted(for settings: Settings) -> Verdict {
        switch (self, settings.ioBackend) {
        case (.fail(let found, let remedy), .auto): .warn("\(found); the node will use epoll", remedy: remedy)
        case (.fail(let found, _), .epoll), (.warn(let found, _), .epoll):
            .ok("\(found); not needed with io-backend epoll")
        default: self
        }
    }
}
