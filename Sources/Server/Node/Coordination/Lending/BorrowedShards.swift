import Commands
import Hooks
import Keyspace
import Wire

/// The shards that other cores have handed to this one for an exclusive step.
struct BorrowedShards {
    /// By core; empty before the first loan.
    private var loans: [ShardLoan?] = []
    /// How many there are.
    private(set) var count = 0
    /// The owners that keep their shards while the current script runs.
    var declined: Set<CoreID> = []

    init() {}

    subscript(core: CoreID) -> ShardLoan? { core.index < loans.count ? loans[core.index] : nil }

    /// The bytes by which shards have shrunk here, of which their owners have not told the other cores.
    var freedBytes: Int { loans.reduce(0) { $0 - min(0, $1?.grownBytes ?? 0) } }

    /// An owner has answered, with its shard or without.
    mutating func add(_ loan: ShardLoan?, from core: CoreID) {
        guard let loan else {
            declined.insert(core)
            return
        }
        while loans.count <= core.index { loans.append(nil) }
        loans[core.index] = loan
        count += 1
    }

    /// Takes the shards that were added, and forgets those that their owners have withdrawn.
    mutating func take() {
        for index in loans.indices where loans[index]?.take() == false {
            loans[index] = nil
            count -= 1
        }
    }

    /// Keeps them beyond this turn. False if an owner needs its shard: then all have to be given back.
    func keep() -> Bool { loans.allSatisfy { $0?.keep() ?? true } }

    /// Returns whether an owner has been waiting for its shard.
    mutating func giveBack() -> Bool {
        var wasAwaited = false
        for index in loans.indices where loans[index].take()?.giveBack() == true { wasAwaited = true }
        count = 0
        return wasAwaited
    }
}

extension BorrowedShards {
    /// SORT without STORE, while all other shards are here.
    /// - Parameter source: the owner of the key that is sorted.
    func sort(_ call: borrowing Call, of source: CoreID, own: inout Shard, reply: inout ReplyWriter) {
        MultiKey.sort(call, source: source.index, shardCount: count + 1, reply: &reply) { index, read in
            if let loan = self[CoreID(index)] { read(&loan.shard) } else { read(&own) }
        }
    }
}

extension Call {
    /// Whether it uses the shards of its keys and no others.
    func usesOnlyItsKeys(_ profile: CommandProfile) -> Bool {
        switch profile.route {
        case .connection, .everyShard: false
        default: !command.readsUndeclaredKeys(arguments)
        }
    }
}
