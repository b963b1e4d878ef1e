import Bounds
import Hooks
import Keyspace
import Synchronization

/// The memory that all cores use under one limit, and the state by which they divide eviction. Shared.
///
/// The totals lie on one cache line, so a turn reads three words however many cores there are. Each core adds its changes in steps, so the
/// line is rarely written.
///
/// A core's *debt* is the number of bytes that it has to evict from its own keys. A core that stores data does not keep the debt for it. It
/// splits that debt into *portions*, and assigns (deals) each to a random core. The chance that a core is drawn is its *share*, which
/// `EvictionSurvey` computes from where the best victims are.
final class NodeEviction: Sendable {
    /// The padding keeps one core's debt off the cache lines of the others.
    private final class Account: Sendable {
        private let paddingBefore = SIMD8<UInt64>()
        /// Bytes that the core is to free.
        let debt = Atomic<Int>(0)
        private let paddingBetween = SIMD8<UInt64>()
        /// The sum of the shares up to and including this core's, of `whole`.
        let sharesEnd = Atomic<Int>(0)
        /// `VictimSizes.yield` of its recent victims.
        let yield = Atomic<Int>(VictimSizes.one)
        private let paddingAfter = SIMD8<UInt64>()
    }

    let history = NodeHistory()
    /// No core waits for this lock: one that finds it taken tries again in its next turn.
    let survey: Mutex<EvictionSurvey>
    private let accounts: [Account]
    private let bar = Atomic<UInt64>(.max)
    private let portion = Atomic<Int>(1)
    private let paddingBefore = SIMD8<UInt64>()
    private let debts = Atomic<Int>(0)
    private let paddingBetween = SIMD8<UInt64>()
    private let used = Atomic<Int>(0)
    private let committed = Atomic<Int>(0)
    private let evictable = Atomic<Int>(0)
    /// Bytes of values on their way between two cores (RENAME), which both hold for a moment.
    let movingBytes = Atomic<Int>(0)
    private let addedBytes = Atomic<Int>(0)
    private let paidBytes = Atomic<Int>(0)
    private let paddingAfter = SIMD8<UInt64>()
    /// Tells a core that it has a debt under a key group's limit. Nil for `maxmemory`, whose debt each core checks in every turn.
    private let bell: (bells: DebtBells, group: Int)?

    var coreCount: Int { accounts.count }

    private static var whole: Int { Bound.fixed(1 << 30, .scale) }

    init(coreCount: Int, bell: (bells: DebtBells, group: Int)? = nil) {
        self.bell = bell
        survey = Mutex(EvictionSurvey(coreCount: coreCount))
        accounts = (0..<coreCount).map { _ in Account() }
    }

    // MARK: Totals

    /// The totals without one core's part.
    @inline(__always)
    func totals(besides part: MemoryUse) -> MemoryUse {
        MemoryUse(
            used: used.load(ordering: .relaxed) - part.used,
            committed: committed.load(ordering: .relaxed) - part.committed,
            evictable: evictable.load(ordering: .relaxed) - part.evictable)
    }

    /// Replaces one core's part of the totals.
    func replace(_ old: MemoryUse, with new: MemoryUse) {
        assert(min(new.used, new.committed, new.evictable) >= 0, "a core has less than nothing")
        assert(
            min(totals(besides: old).used, totals(besides: old).evictable) >= 0,
            "the totals lack a core's part")
        if new.used != old.used { used.add(new.used - old.used, ordering: .relaxed) }
        if new.committed != old.committed { committed.add(new.committed - old.committed, ordering: .relaxed) }
        if new.evictable != old.evictable { evictable.add(new.evictable - old.evictable, ordering: .relaxed) }
    }

    func endMove(of bytes: Int) {
        let left = movingBytes.subtract(bytes, ordering: .relaxed).newValue
        assert(left >= 0, "a move has ended that never began")
    }

    // MARK: Writes above the limit

    /// All bytes that writes have stored above the limit, and how many of them have been made up for. Both only grow.
    var added: Int { addedBytes.load(ordering: .acquiring) }
    var paid: Int { paidBytes.load(ordering: .relaxed) }

    func add(_ bytes: Int) {
        assert(bytes > 0, "what writes have added only grows")
        addedBytes.add(bytes, ordering: .releasing)
    }

    func pay(_ bytes: Int, atLeastUpTo least: Int) {
        var old = paid
        assert(bytes >= 0 && old <= added, "more has been paid than was added")
        while case let new = min(added, max(old + bytes, least)), new > old {
            let (isDone, found) = paidBytes.compareExchange(expected: old, desired: new, ordering: .relaxed)
            if isDone { return }
            old = found
        }
    }

    // MARK: Shares

    var terms: EvictionSurvey.Terms {
        let mark = bar.load(ordering: .relaxed)
        return EvictionSurvey.Terms(
            bar: mark == .max ? nil : EvictionMark(rawValue: mark), portion: portion.load(ordering: .relaxed))
    }

    /// A core may read a mix of the old and the new values, which misdirects a portion at most.
    func publish(_ terms: EvictionSurvey.Terms, shares: [Double]) {
        bar.store(terms.bar?.rawValue ?? .max, ordering: .relaxed)
        portion.store(terms.portion, ordering: .relaxed)
        var sum = 0.0
        for (account, share) in zip(accounts, shares) {
            sum += share
            account.sharesEnd.store(Int(sum * Double(Self.whole)), ordering: .relaxed)
        }
    }

    /// A random core, weighted by its share; nil if no core has keys to evict.
    func drawCore(_ random: UInt32) -> CoreID? {
        let all = accounts[accounts.count - 1].sharesEnd.load(ordering: .relaxed)
        guard all > 0 else { return nil }
        let place = (Int(random) * all) >> 32
        var (low, high) = (0, accounts.count - 1)
        while low < high {
            let middle = (low + high) / 2
            if accounts[middle].sharesEnd.load(ordering: .relaxed) > place {
                high = middle
            } else {
                low = middle + 1
            }
        }
        return CoreID(low)
    }

    func yield(of core: CoreID) -> Int { accounts[core.index].yield.load(ordering: .relaxed) }

    func setYield(_ yield: Int, of core: CoreID) {
        if yield != self.yield(of: core) { accounts[core.index].yield.store(yield, ordering: .relaxed) }
    }

    // MARK: Debts

    /// The debts of all cores, with those that are being dealt.
    var owed: Int { debts.load(ordering: .acquiring) }

    func debt(of core: CoreID) -> Int { accounts[core.index].debt.load(ordering: .relaxed) }

    /// Announces bytes that the caller then has to `charge` or `withdraw`.
    func announce(_ bytes: Int) {
        assert(bytes > 0, "a debt is announced that is none")
        debts.add(bytes, ordering: .relaxed)
    }

    /// Announces bytes only if the debts still equal `owed`. So if several cores see the same excess, only one of them assigns it.
    func announce(_ bytes: Int, ifOwed owed: Int) -> Bool {
        debts.compareExchange(expected: owed, desired: owed + bytes, ordering: .relaxed).exchanged
    }

    func withdraw(_ bytes: Int) {
        let left = debts.subtract(bytes, ordering: .releasing).newValue
        assert(bytes >= 0 && left >= 0, "more is withdrawn than was announced")
    }

    /// Returns the core's debt before.
    func charge(_ core: CoreID, _ bytes: Int) -> Int {
        assert(bytes > 0 && owed >= bytes, "a debt is charged before it is announced")
        defer { if let bell { bell.bells.ring(core, for: bell.group) } }
        return accounts[core.index].debt.add(bytes, ordering: .relaxed).oldValue
    }

    /// A core has freed so much of its debt, or has given it up.
    func settle(_ bytes: Int, of core: CoreID) {
        let left = accounts[core.index].debt.subtract(bytes, ordering: .relaxed).newValue
        assert(left >= 0, "a core settles more than it owes")
        withdraw(bytes)
    }
}
