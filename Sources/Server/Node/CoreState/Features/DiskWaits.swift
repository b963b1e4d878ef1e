import Synchronization

/// What a core has handed to disk threads. A turn pays one load for it, however much is outstanding and for however long.
struct DiskWaits {
    /// A struct, because a bare closure gets another wrapper each time that it passes through a collection.
    struct Sequel: Sendable { let run: @Sendable (inout CoreState) -> Void }

    /// Where the threads leave what the core goes on with. Shared.
    final class Results: Sendable {
        fileprivate let sequels = Mutex<[Sequel]>([])
        fileprivate let count = Atomic<Int>(0)

        func put(_ sequel: Sequel) {
            sequels.withLock { $0.append(sequel) }
            count.add(1, ordering: .releasing)
        }
    }

    private let results = Results()
    private var outstanding = 0

    var isEmpty: Bool { outstanding == 0 }

    /// The caller has to `put` one sequel there.
    mutating func begin() -> Results {
        outstanding += 1
        return results
    }

    mutating func takeEnded() -> [Sequel] {
        guard results.count.load(ordering: .acquiring) > 0 else { return [] }
        let ended = results.sequels.withLock { exchange(&$0, with: []) }
        results.count.subtract(ended.count, ordering: .relaxed)
        outstanding -= ended.count
        return ended
    }
}
