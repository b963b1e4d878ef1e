/// How much a core's recent victims have freed for each byte that they counted for. Lives on one core.
///
/// No key counts for more than a portion, so a core with larger keys frees more than it is dealt. The dealer allows for that.
/// Otherwise it would deal too many portions, and the cores with small keys would lose more than their part.
struct VictimSizes {
    private var freed = 0
    private var counted = 0
    private var keys = 0

    /// The yield of keys that are no larger than a portion.
    static var one: Int { 16 }

    var yield: Int { counted > 0 ? max(Self.one, freed * Self.one / counted) : Self.one }

    mutating func add(keys: Int, freed: Int, counted: Int, limit: Int) {
        // A giant key says nothing about the next one.
        self.freed += min(freed, keys * (limit / 64))
        (self.counted, self.keys) = (self.counted + counted, self.keys + keys)
        if self.keys > 128 || self.freed > limit / 16 {
            (self.freed, self.counted, self.keys) = (self.freed / 2, self.counted / 2, self.keys / 2)
        }
    }
}
