import Synchronization

/// Which names and which cores have subscribers. Shared; changed only by a name's first and last subscriber on a core.
package final class SubscriptionDirectory: Sendable {
    private struct Entries {
        /// By kind: how many cores have each name.
        var names: [[[UInt8]: Int]] = [[:], [:], [:]]
        /// How many names each core has.
        var cores: [Int: Int] = [:]
    }

    /// A bit for each of 64 cores.
    private final class CoreBits: Sendable {
        let word = Atomic<UInt64>(0)
    }

    private static var coresMax: Int { 1024 }

    private let entries = Mutex(Entries())
    private let coreCount = Atomic<Int>(0)
    /// The keys of `Entries.cores`, for publishers, which take no lock. Written under the lock.
    private let listening = (0..<SubscriptionDirectory.coresMax / 64).map { _ in CoreBits() }

    package init() {}

    /// A core has got (+1) or lost (-1) a name.
    package func count(_ change: Int, _ name: [UInt8], _ kind: SubscriptionKind, core: Int) {
        entries.withLock { entries in
            let (holders, names) = (
                entries.names[kind.rawValue][name, default: 0] + change,
                entries.cores[core, default: 0] + change
            )
            entries.names[kind.rawValue][name] = holders > 0 ? holders : nil
            entries.names[kind.rawValue].shrinkIfSparse()
            entries.cores[core] = names > 0 ? names : nil
            let (bits, bit) = (listening[core / 64], UInt64(1) << UInt64(core % 64))
            let word = bits.word.load(ordering: .relaxed)
            bits.word.store(names > 0 ? word | bit : word & ~bit, ordering: .releasing)
            coreCount.store(entries.cores.count, ordering: .releasing)
        }
    }

    /// How many cores have subscribers. Takes no lock.
    package var listeningCoreCount: Int { coreCount.load(ordering: .acquiring) }

    /// The cores that have subscribers, in ascending order. Takes no lock.
    package var listeningCores: [Int] {
        var cores: [Int] = []
        for index in listening.indices {
            var word = listening[index].word.load(ordering: .acquiring)
            while word != 0 {
                cores.append(index * 64 + word.trailingZeroBitCount)
                word &= word - 1
            }
        }
        return cores
    }

    package func nameCount(_ kind: SubscriptionKind) -> Int {
        entries.withLock { $0.names[kind.rawValue].count }
    }
}
