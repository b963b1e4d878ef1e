import CShims
import Synchronization

/// Says which thread may touch a core's state: its own, or, while that one waits in the kernel, one borrower. Shared.
///
///     kept ── offer ──▶ offered ── borrow ──▶ borrowed ── reclaim ──▶ awaited
///       ▲◀── reclaim ─────┘ ▲◀──── the borrower ends ─┘                  │
///       └◀───────────────────────── the borrower ends ───────────────────┘
///
/// A plain pointer, copied to every core, like `Inbox`. Unchecked because of it; the atomic guards what else lies behind it.
@safe
struct CoreLock<State: ~Copyable>: @unchecked Sendable {
    private enum Phase: UInt8, AtomicRepresentable { case kept, offered, borrowed, awaited }

    @unsafe
    private struct Line: ~Copyable {
        let phase = Atomic(Phase.kept)
        /// Valid from `offer` until `reclaim` returns.
        var state: UnsafeMutableRawPointer?
        let numaNode = Atomic(0)
        let returned = Semaphore()
    }

    /// Some 10 to 50 µs. A borrower that takes longer has probably lost its CPU.
    private static var spinsMax: Int { 1000 }

    private let line: UnsafeMutablePointer<Line>

    init() {
        // Processors fetch cache lines in pairs.
        unsafe line = UnsafeMutableRawPointer.allocate(byteCount: 128, alignment: 128)
            .bindMemory(to: Line.self, capacity: 1)
        unsafe line.initialize(to: Line())
    }

    func deallocate() { unsafe line.deinitialize(count: 1).deallocate() }

    // MARK: Owner

    /// Only cores of this NUMA node may borrow. Set before the first offer.
    func place(on numaNode: Int) { unsafe line.pointee.numaNode.store(numaNode, ordering: .relaxed) }

    /// Lets other cores borrow `state` while `wait` runs.
    @inline(__always)
    func offer(_ state: inout State, during wait: () -> Void) {
        unsafe withUnsafeMutablePointer(to: &state) { pointer in
            unsafe offer(pointer)
            wait()
            reclaim()
        }
    }

    /// The owner must not touch or move the state until it has called `reclaim`.
    func offer(_ state: UnsafeMutablePointer<State>) {
        unsafe line.pointee.state = UnsafeMutableRawPointer(state)
        unsafe line.pointee.phase.store(.offered, ordering: .releasing)
    }

    /// Ends the offer; waits for a borrower.
    func reclaim() {
        var spins = 0
        while !change(.offered, to: .kept) {
            while unsafe line.pointee.phase.load(ordering: .relaxed) == .borrowed, spins < Self.spinsMax {
                coronet_spin_hint()
                spins += 1
            }
            if spins == Self.spinsMax, change(.borrowed, to: .awaited) {
                return unsafe line.pointee.returned.wait()
            }
        }
    }

    // MARK: Borrower

    /// Whether `borrow` is likely to succeed for a core of that NUMA node.
    func isOffered(to numaNode: Int) -> Bool {
        unsafe line.pointee.phase.load(ordering: .relaxed) == .offered
            && line.pointee.numaNode.load(ordering: .relaxed) == numaNode
    }

    /// Runs `body` on the core's state if that is on offer; otherwise returns nil. Never waits.
    @inline(__always)
    func borrow<Result>(_ body: (inout State) -> Result) -> Result? {
        guard change(.offered, to: .borrowed) else { return nil }
        defer { giveBack() }
        guard let state = unsafe line.pointee.state else { preconditionFailure("an offer names a state") }
        return unsafe body(&state.assumingMemoryBound(to: State.self).pointee)
    }

    private func giveBack() {
        guard !change(.borrowed, to: .offered) else { return }
        unsafe line.pointee.phase.store(.kept, ordering: .releasing)
        unsafe line.pointee.returned.signal()
    }

    private func change(_ old: Phase, to new: Phase) -> Bool {
        unsafe line.pointee.phase.compareExchange(
            expected: old, desired: new, ordering: .acquiringAndReleasing
        )
        .exchanged
    }
}
