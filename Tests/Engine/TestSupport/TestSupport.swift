// What the tests of several modules share: numbers from a seed, and a shard to try things on.
import Glibc
import Keyspace

/// Numbers from a seed, the same on every run.
package struct Dice: RandomNumberGenerator {
    private var state: UInt64

    /// The numbers of this seed.
    package init(seed: UInt64) { state = seed &* 0x9E37_79B9_7F4A_7C15 | 1 }

    /// 64 bits.
    package mutating func next() -> UInt64 {
        state ^= state << 13
        state ^= state >> 7
        state ^= state << 17
        return state &* 0x2545_F491_4F6C_DD1D
    }

    /// From 0 to below `bound`.
    package mutating func below(_ bound: Int) -> Int { Int(next() >> 33) % bound }
}

/// A seed for this run, printed so that a failure can be run again with CORONET_SEED. Only CORONET_LONG draws a new one.
package func freshSeed(_ what: String) -> UInt64 {
    let given = unsafe getenv("CORONET_SEED").flatMap { unsafe UInt64(String(cString: $0)) }
    let isLong = unsafe getenv("CORONET_LONG") != nil
    let seed = given ?? (isLong ? UInt64.random(in: 1...1_000_000_000) : 1)
    print("\(what): seed \(seed)")
    return seed
}

/// A shard of a gigabyte at most and a few databases, small pages.
package func makeShard(
    arenaBytes: Int = 1 << 30, limitBytes: Int? = nil, databases: Int = 4, seed: (UInt64, UInt64) = (1, 2),
    startMicros: UInt64 = 1_700_000_000_000_000
) -> Shard {
    var configuration = ShardConfiguration(hashSeed: seed, startMicros: startMicros)
    configuration.arenaBytes = arenaBytes
    configuration.limitBytes = limitBytes
    configuration.databaseCount = databases
    configuration.hugePages = false
    guard let shard = Shard(configuration) else { preconditionFailure("no address space for a test's arena") }
    return shard
}

/// When such a shard begins.
package let start = UnixMillis(rawValue: 1_700_000_000_000)
