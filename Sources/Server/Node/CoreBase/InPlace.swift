import Synchronization

/// As a field, it makes the compiler pass a large struct by its address. Otherwise it may copy all of it to the stack for a call that only
/// borrows it.
struct InPlace: ~Copyable {
    private let word = Atomic<UInt8>(0)
}
