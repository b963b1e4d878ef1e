import CacheTables
import Keyspace
import Synchronization

/// Which names and which cores have subscribers. Shared; changed only by a name's first and last subscriber on a core.
package final class SubscriptionDirectory: Sendable {
    private struct Entries {
        /// How many cores have each name.
        var names = ByKind(FlatMap<SubscriptionName, Int>())
        /// How many names each core has.
        var cores = FlatMap<Int, Int>()
        /// How many names stand behind each bit of `filter`, by 64 times its word plus the bit.
        var filterCounts = FlatMap<Int, Int>()
        var prefixLengths = PrefixLengths()
    }

    private let entries = Mutex(Entries())
    private let coreCount = Atomic<Int>(0)
    /// The keys of `Entries.cores`, one bit each for up to 1,024 cores. Publishers take no lock. Written under the lock.
    private let listening = InlineArray<16, Atomic<UInt64>> { _ in Atomic(0) }
    /// By `NameHash`: bit `core % 64` is set if a core may have such a subscription. Written under the lock, like `prefixLengths`.
    private let filter = InlineArray<4096, Atomic<UInt64>> { _ in Atomic(0) }
    private let prefixLengths = Atomic<UInt64>(0)
    /// How many names may receive the keyspace events of writes, counted once for each core.
    private let writeListenerCount = Atomic<Int>(0)

    package init() {}

    /// A core has got (+1) or lost (-1) a name.
    package func count(_ change: Int, _ name: [UInt8], _ kind: SubscriptionKind, core: Int) {
        let key = kind == .pattern ? NameHash.prefix(of: name) : name[...]
        let (place, bit) = (Self.place(of: NameHash(key)), UInt64(1) << UInt64(core % 64))
        let hashed = SubscriptionName(name)
        if kind != .shardChannel,
            NotificationChannel.mayReportWrites(to: name, beginningWith: kind == .pattern ? key : nil)
        {
            writeListenerCount.add(change, ordering: .releasing)
        }
        entries.withLock { entries in
            _ = Self.add(change, to: &entries.names[kind][hashed])
            let names = Self.add(change, to: &entries.cores[core])
            let word = listening[core / 64].load(ordering: .relaxed)
            listening[core / 64].store(names > 0 ? word | bit : word & ~bit, ordering: .releasing)
            let sharing = Self.add(change, to: &entries.filterCounts[place * 64 + core % 64])
            let cores = filter[place].load(ordering: .relaxed)
            filter[place].store(sharing > 0 ? cores | bit : cores & ~bit, ordering: .releasing)
            if kind == .pattern {
                entries.prefixLengths.count(change, length: key.count)
                prefixLengths.store(entries.prefixLengths.bits, ordering: .releasing)
            }
            coreCount.store(entries.cores.count, ordering: .releasing)
        }
    }

    /// Returns the new count. One of 0 has no entry.
    private static func add(_ change: Int, to entry: inout Int?) -> Int {
        let count = (entry ?? 0) + change
        entry = count > 0 ? count : nil
        return count
    }

    /// How many cores have subscribers. Takes no lock.
    package var listeningCoreCount: Int { coreCount.load(ordering: .acquiring) }

    /// Whether anybody may receive the keyspace events of writes. Takes no lock.
    package var hasWriteListeners: Bool { writeListenerCount.load(ordering: .acquiring) > 0 }

    /// The cores that have a subscriber for a message, and perhaps others. Takes no lock.
    package func listeningCores(for message: Publication) -> [Int] {
        listeningCores(among: candidates(for: message))
    }

    /// The cores that have subscribers, in ascending order. Takes no lock.
    package var listeningCores: [Int] { listeningCores(among: .max) }

    /// Those of them that have their bit in a result of `candidates`.
    func listeningCores(among candidates: UInt64) -> [Int] {
        var cores: [Int] = []
        for index in 0..<16 where candidates != 0 {
            var word = listening[index].load(ordering: .acquiring) & candidates
            while word != 0 {
                cores.append(index * 64 + word.trailingZeroBitCount)
                word &= word - 1
            }
        }
        return cores
    }

    /// Bit `core % 64` of every core that has a subscriber for a message, and perhaps of others. Takes no lock.
    func candidates(for message: Publication) -> UInt64 {
        var bits = filter[Self.place(of: NameHash(message.channel[...]))].load(ordering: .acquiring)
        guard !message.isSharded else { return bits }
        NameHash.forEachPrefix(of: message.channel, lengths: prefixLengths.load(ordering: .acquiring)) {
            bits |= filter[Self.place(of: $0)].load(ordering: .acquiring)
        }
        return bits
    }

    /// Whether a core other than `own` has its bit in a result of `candidates`.
    func hasListener(among candidates: UInt64, except own: Int) -> Bool {
        for index in 0..<16 where candidates != 0 {
            let others = index == own / 64 ? ~(UInt64(1) << UInt64(own % 64)) : UInt64.max
            if listening[index].load(ordering: .acquiring) & candidates & others != 0 { return true }
        }
        return false
    }

    /// The top 12 bits, after the last byte has been mixed into them.
    private static func place(of hash: NameHash) -> Int { Int((hash.value &* 0x9E37_79B9_7F4A_7C15) >> 52) }

    package func nameCount(_ kind: SubscriptionKind) -> Int {
        entries.withLock { $0.names[kind].count }
    }
}
