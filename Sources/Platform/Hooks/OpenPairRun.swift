import Commands
import Keyspace
import Wire

/// A `PairRun` with the places of its replies. It travels in a multi-shard call, and belongs to one core at a time.
package final class PairCall {
    package var run = PairRun()
    /// By member.
    package var askers: [(client: ClientID, ticket: UInt32)] = []
    /// One for each series of members with the same account.
    fileprivate var charges: [ReplyCharge] = []

    /// The replies are about to be counted by their connections.
    package func releaseCharges() {
        while let charge = charges.popLast() { charge.release() }
    }

    /// The core of each side.
    package var cores: [CoreID] {
        let (first, second) = run.cores
        return second < 0 ? [CoreID(first)] : [CoreID(first), CoreID(second)]
    }
}

/// The run that a core is collecting, and those that it keeps for reuse. Lives on that core.
package struct OpenPairRun: ~Copyable {
    /// So many are kept; and small ones, up to the second number.
    private static var pooledMax: (any: Int, small: Int) { (4, 256) }

    package private(set) var isEmpty = true
    private var next = PairCall()
    private var pool: [PairCall] = []

    package init() {}

    /// Adds a command, or returns false: see `PairRun.append`. `noteAsker` follows.
    package mutating func append(
        _ call: borrowing Call, version: RESPVersion, on shard: borrowing Shard, coreCount: Int,
        stripeWidth: Int?
    ) -> Bool {
        next.run.append(call, version: version, on: shard) {
            Slot.of(key: $0).owner(amongCores: coreCount, stripeWidth: stripeWidth)
        }
    }

    /// The reply to the latest command counts against an account.
    package mutating func chargeLast(to account: OutputAccount) {
        if next.charges.last?.account !== account { next.charges.append(ReplyCharge(account)) }
        next.run.limitLast(by: next.charges[next.charges.count - 1])
    }

    package mutating func noteAsker(_ client: ClientID, ticket: UInt32) {
        next.askers.append((client, ticket))
        isEmpty = false
    }

    /// Ends the run; nil if there is none.
    package mutating func take() -> PairCall? {
        guard !isEmpty else { return nil }
        isEmpty = true
        return exchange(&next, with: pool.popLast() ?? PairCall())
    }

    /// A run has been answered.
    package mutating func recycle(_ call: PairCall) {
        let isSmall = call.run.capacity <= 2048
        guard pool.count < (isSmall ? Self.pooledMax.small : Self.pooledMax.any) else { return }
        call.run.reset()
        call.askers.removeAll(keepingCapacity: true)
        pool.append(call)
    }
}

extension ReplyCharge: ReplyLimiter {}
