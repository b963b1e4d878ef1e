import Buffers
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
package final class Waiter: Sendable {
    /// What a command would wait for, and its request.
    typealias Blocked = (wait: Wait, request: RequestCopy)

    /// A blocking command whose first reply has not come back. Its request is in the batch or step, and returns with that.
    struct Attempt {
        let command: CommandID
        let flags: CallFlags
        /// False under CLIENT REPLY OFF and SKIP.
        let wantsReply: Bool

        init(_ call: borrowing Call, wantsReply: Bool) {
            command = call.command
            (flags, self.wantsReply) = (call.flags.intersection([.noTouch, .tracksFrequency]), wantsReply)
        }
    }

    /// Why a wait ends without the command's reply.
    package enum Ending: Sendable {
        case timeout
        case error(String)
        case clientLeft
    }

    private enum State: UInt8, AtomicRepresentable {
        case waiting
        case claimed
        /// Claimed, and another core has had a write for it since.
        case missed
        /// Claimed, and the client's core wants the wait to end.
        case ending
        case over
    }

    /// What becomes of a claimed waiter whose command would still block.
    enum Release {
        case waits
        /// Its keys have to be looked at again.
        case wasMissed
        case ended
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
    /// `Wait.isPreparing` as of its last attempt.
    let isPreparing: Atomic<Bool>
    private let state = Atomic(State.waiting)
    /// How many of `cores` have queued it. Negative once a claim has been released, since a core may have passed it over meanwhile.
    private let queuedCount = Atomic(0)

    init(
        _ attempt: Attempt, _ blocked: Blocked, socket: SocketID, descriptor: Int32, database: DatabaseIndex,
        version: RESPVersion, account: OutputAccount?, origin: CoreID, cores: [CoreID], at instant: Instant
    ) {
        (self.origin, self.cores, self.wait) = (origin, cores, blocked.wait)
        (self.socket, self.descriptor) = (socket, descriptor)
        isPreparing = Atomic(blocked.wait.isPreparing)
        (self.database, self.version) = (database, version)
        (command, wantsReply) = (attempt.command, attempt.wantsReply)
        self.account = attempt.wantsReply ? account : .discarding
        flags = attempt.flags.union([.mayBlock, .retries])
        deadline =
            wait.timeoutMillis == 0
            ? nil : instant.advanced(byMillis: UInt64(min(wait.timeoutMillis, 1 << 40)))
        var (bytes, ranges) = (blocked.request.bytes, blocked.request.ranges)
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

    func noteQueued() { queuedCount.add(1, ordering: .sequentiallyConsistent) }

    /// Whether each of its cores offers it every element that its keys there get.
    var isQueuedEverywhere: Bool { queuedCount.load(ordering: .sequentiallyConsistent) == cores.count }

    var isWrite: Bool { CommandTable.profile(of: command).flags.contains(.write) }

    /// Whether the caller may run the command now. It must then call `release` or send the reply.
    func claim() -> Bool {
        change { $0 == .waiting ? .claimed : $0 == .claimed ? .missed : $0 } == .waiting
    }

    /// Some core is running the command, or its reply is on the way.
    var isClaimed: Bool { ![.waiting, .over].contains(state.load(ordering: .acquiring)) }

    /// The command would still block.
    func release() -> Release {
        queuedCount.store(.min, ordering: .sequentiallyConsistent)
        return switch change({ $0 == .ending ? .over : .waiting }) {
        case .ending: .ended
        case .missed: .wasMissed
        default: .waits
        }
    }

    /// Ends the wait. False if it is claimed or over: then the core that claimed it reports the outcome.
    func end() -> Bool { change { $0 == .waiting || $0 == .over ? .over : .ending } == .waiting }

    /// Returns the state that it has replaced.
    private func change(_ next: (State) -> State) -> State {
        var seen = state.load(ordering: .acquiring)
        while true {
            let (isDone, found) = state.compareExchange(
                expected: seen, desired: next(seen), ordering: .acquiringAndReleasing)
            if isDone { return seen }
            seen = found
        }
    }
}
