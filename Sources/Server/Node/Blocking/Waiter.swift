import Commands
import Hooks
import Keyspace
import Reactor
import Synchronization
import Wire

/// A client that is blocked on keys. Shared by its own core and the cores of those keys.
///
/// A core claims the waiter before it runs the command, and the client's core cannot end a claimed waiter. So a wait ends
/// either with the command's reply or without the command having run: no element is taken for a client that timed out.
final class Waiter: Sendable {
    /// Why a wait ends without the command's reply.
    enum Ending: Sendable {
        case timeout
        case error(String)
        case clientLeft
    }

    private struct State {
        var isClaimed = false
        var isOver = false
        /// Another core had a write for it while it was claimed.
        var wasMissed = false
        /// Asked for while it was claimed.
        var ending: Ending?
    }

    private static let count = Atomic<UInt64>(0)

    /// Its place among all waiters of the node.
    let number = count.add(1, ordering: .relaxed).newValue
    let origin: CoreID
    let socket: SocketID
    let descriptor: Int32
    let command: CommandID
    /// As it is retried.
    let request: RequestCopy
    let database: DatabaseIndex
    let flags: CallFlags
    let version: RESPVersion
    let wantsReply: Bool
    let wait: Wait
    let deadline: Instant?
    /// The cores of the keys that it waits for.
    let cores: [CoreID]
    /// What its reply counts against.
    let account: OutputAccount?
    private let state = Mutex(State())

    init(
        _ attempt: BlockingState.Attempt, _ wait: Wait, of connection: borrowing Connection, origin: CoreID,
        cores: [CoreID], at instant: Instant
    ) {
        (self.origin, self.cores, self.wait) = (origin, cores, wait)
        (socket, descriptor) = (connection.socket, connection.descriptor)
        (database, version) = (connection.database, connection.reply.version)
        (command, wantsReply) = (attempt.command, attempt.wantsReply)
        account = attempt.wantsReply ? connection.account : .discarding
        flags = attempt.flags.union([.mayBlock, .retries])
        deadline =
            wait.timeoutMillis == 0
            ? nil : instant.advanced(byMillis: UInt64(min(wait.timeoutMillis, 1 << 40)))
        var (bytes, ranges) = (attempt.request.bytes, attempt.request.ranges)
        for (index, argument) in wait.replacements {
            ranges[index] = ArgumentRange(offset: UInt32(bytes.count), length: UInt32(argument.count))
            bytes += argument
        }
        request = RequestCopy(bytes: bytes, ranges: ranges)
    }

    /// Memory that it takes on all cores, about: its request, and a place in the queue of each key.
    var byteCount: Int {
        512 + request.bytes.count + request.ranges.count * MemoryLayout<ArgumentRange>.stride + wait.keys
            .count * 180
    }

    var isWrite: Bool { CommandTable.profile(of: command).flags.contains(.write) }

    /// Whether the caller may run the command now. It must then call `release` or send the reply.
    func claim() -> Bool {
        state.withLock { state in
            guard !state.isOver else { return false }
            state.wasMissed = state.isClaimed
            defer { state.isClaimed = true }
            return !state.isClaimed
        }
    }

    /// The command would still block. Returns what could not be done while it was claimed.
    func release() -> (ending: Ending?, wasMissed: Bool) {
        state.withLock { state in
            (state.isClaimed, state.isOver) = (false, state.ending != nil)
            return (state.ending, state.wasMissed)
        }
    }

    /// Ends the wait. False if it is claimed or over: then the core that claimed it reports the outcome.
    func end(_ ending: Ending) -> Bool {
        state.withLock { state in
            guard !state.isOver else { return false }
            state.ending = state.ending ?? ending
            state.isOver = !state.isClaimed
            return state.isOver
        }
    }
}
