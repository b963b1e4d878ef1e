import Bounds

/// Whether a connection's round trips between cores would pay for a loan of the shards. Pure.
///
/// A loan stops other cores, so one request that has to wait is no reason for it. The connection earns a point for each round trip that it takes,
/// or that a loan spares it, and pays for each loan. Old points lapse, so a rare round trip never adds up to a loan.
struct LoanCredit {
    private static var pointsMax: Int8 { Bound.fixed(64, .scale) }
    /// One step in a journaled pipeline earns three: before it, for it, and behind it.
    private static var pointsNeeded: Int8 { Bound.varied(4, atLeast: 1) }

    private var points: Int8 = 0

    init() {}

    /// The round trips that a loan of so many shards is worth. The borrower's own is among them.
    static func price(ofShards count: Int) -> Int { Bound.varied(2, atLeast: 1) * count }

    @inline(__always) var wantsLoan: Bool { points >= Self.pointsNeeded }

    @inline(__always) mutating func noteRoundTrip() { if points < Self.pointsMax { points &+= 1 } }

    /// New requests have arrived, and none of the earlier ones is left to dispatch.
    @inline(__always) mutating func age() { if points != 0 { points /= 4 } }

    /// A loan is here. One that a script or a single command has needed is free.
    mutating func pay(forShards count: Int) {
        guard wantsLoan else { return }
        points = Int8(max(-Int(Self.pointsMax), Int(points) - Self.price(ofShards: count)))
    }

    /// No loan is to be had, or too few requests are left for one.
    mutating func forgo() { points = min(points, 0) }
}
