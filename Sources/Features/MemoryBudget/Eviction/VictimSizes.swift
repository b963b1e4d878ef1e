import Bounds
import Keyspace

/// The ratio (yield) of the bytes that a core's recent victims have freed to the bytes of debt that they have paid. Lives on one core.
///
/// A key pays at most one portion of debt, so a core with larger keys frees more than it owes. `Evictor.deal` scales debts by the yield.
/// Otherwise it would assign too many portions, and cores with small keys would evict more than their share.
struct VictimSizes {
    private var freed = 0
    private var counted = 0
    private var keys = 0

    /// The yield of keys that are no larger than a portion.
    static var one: Int { Bound.fixed(16, .scale) }

    var yield: Int { counted > 0 ? max(Self.one, freed * Self.one / counted) : Self.one }

    mutating func add(keys: Int, freed: Int, counted: Int, under thresholds: Thresholds) {
        self.freed += min(freed, keys * thresholds.credit)
        (self.counted, self.keys) = (self.counted + counted, self.keys + keys)
        if self.keys > Bound.varied(128, atLeast: 2) || self.freed > thresholds.recentVictims {
            (self.freed, self.counted, self.keys) = (self.freed / 2, self.counted / 2, self.keys / 2)
        }
    }
}
