import Bounds
import Buffers
import Commands
import Hooks
import Keyspace
import Synchronization
import Wire

/// A `RelayBatch` with the places of its replies. It travels in a step, and belongs to one core at a time.
final class RelayWork {
    var batch = RelayBatch()
    /// How many sides hold their keys. Both change it.
    let readySides = Atomic<Int>(0)
    /// The client and the reply ticket of each member.
    var askers: [(client: ClientID, ticket: UInt32)] = []
    typealias Result = (member: Int, database: DatabaseIndex)
    /// By side: the last member that stores a result there under a memory limit.
    var lastResults = [Result](repeating: (0, DatabaseIndex(number: 0)), count: 2)
    /// One for each series of members with the same account.
    fileprivate var charges: [ReplyCharge] = []

    /// The replies are about to be counted by their connections.
    func releaseCharges() {
        while let charge = charges.popLast() { charge.release() }
    }

    /// The core of each side.
    var cores: [CoreID] {
        let (first, second) = batch.cores
        return second < 0 ? [CoreID(first)] : [CoreID(first), CoreID(second)]
    }
}

/// The batch that a core is collecting, and those that it keeps for reuse. Lives on that core.
struct OpenRelay: ~Copyable {
    /// The size of the pool: it takes large batches up to the first number, and small ones up to the second.
    private static var pooledMax: (any: Int, small: Int) { (4, 256) }

    private(set) var isEmpty = true
    /// Its commands come from a primary.
    private(set) var isReplayed = false
    /// The key groups with limits that its results go to; nil while it has none.
    private(set) var groups: [Int]?
    private var next = RelayWork()
    private var pool: [RelayWork] = []

    init() {}

    /// Adds a command, or returns false: see `RelayBatch.append`. `noteAsker` follows.
    mutating func append(
        _ call: borrowing Call, version: RESPVersion, on shard: borrowing Shard, coreCount: Int,
        stripeWidth: Int?
    ) -> Bool {
        guard isEmpty || isReplayed == call.flags.contains(.replays) else { return false }
        isReplayed = call.flags.contains(.replays)
        return next.batch.append(call, version: version, on: shard) {
            Slot.of(key: $0).owner(amongCores: coreCount, stripeWidth: stripeWidth)
        }
    }

    /// The reply to the latest command counts against an account.
    mutating func chargeLast(to account: OutputAccount) {
        if next.charges.last?.account !== account { next.charges.append(ReplyCharge(account)) }
        next.batch.limitLast(by: next.charges[next.charges.count - 1])
    }

    /// The latest command stores a result on this core.
    mutating func judgeLast(on core: CoreID, in database: DatabaseIndex, groups: [Int]) {
        next.batch.judgeLast()
        next.lastResults[next.batch.cores.first == core.index ? 0 : 1] = (next.batch.count - 1, database)
        self.groups = groups
    }

    mutating func noteAsker(_ client: ClientID, ticket: UInt32) {
        next.askers.append((client, ticket))
        isEmpty = false
    }

    /// Ends the batch; nil if there is none.
    mutating func take() -> RelayWork? {
        guard !isEmpty else { return nil }
        (isEmpty, groups) = (true, nil)
        return exchange(&next, with: pool.popLast() ?? RelayWork())
    }

    /// A batch has been answered.
    mutating func recycle(_ call: RelayWork) {
        let isSmall = call.batch.capacity <= Bound.varied(2048, atLeast: 1)
        guard pool.count < (isSmall ? Self.pooledMax.small : Self.pooledMax.any) else { return }
        call.batch.reset()
        for side in 0..<2 { call.lastResults[side].member = 0 }
        call.readySides.store(0, ordering: .relaxed)
        call.askers.removeAll(keepingCapacity: true)
        pool.append(call)
    }
}

extension ReplyCharge: ReplyLimiter {}
