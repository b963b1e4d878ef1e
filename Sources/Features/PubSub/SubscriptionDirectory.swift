import Synchronization

/// Which names and which cores have subscribers. Shared; changed only by a name's first and last subscriber on a core.
package final class SubscriptionDirectory: Sendable {
    private struct Entries {
        /// By kind: how many cores have each name.
        var names: [[[UInt8]: Int]] = [[:], [:], [:]]
        /// How many names each core has.
        var cores: [Int: Int] = [:]
    }

    private let entries = Mutex(Entries())
    private let coreCount = Atomic<Int>(0)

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
            coreCount.store(entries.cores.count, ordering: .releasing)
        }
    }

    /// How many cores have subscribers. Takes no lock.
    package var listeningCoreCount: Int { coreCount.load(ordering: .acquiring) }

    package var listeningCores: [Int] { entries.withLock { $0.cores.keys.sorted() } }

    package func nameCount(_ kind: SubscriptionKind) -> Int {
        entries.withLock { $0.names[kind.rawValue].count }
    }
}
