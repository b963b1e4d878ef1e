import Synchronization

/// A counter on a cache line of its own. Shared.
package final class PaddedCounter: Sendable {
    private let before = SIMD8<UInt64>()
    package let value = Atomic<UInt64>(0)
    private let after = SIMD8<UInt64>()

    package init() {}
}
