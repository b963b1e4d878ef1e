/// How an admitted transaction runs. Pure.
///
/// The way that always works is to lock its keys and run its commands one by one from the client's core, with a round trip for each. Two
/// shortcuts avoid that. If every command divides by key, each owner gets its share in one message. Otherwise the client's core can borrow the
/// shards and run everything itself. Borrowing stops the other cores, so it is kept for transactions that would need many round trips.
///
/// For example, `INCR a; INCR b` is divided. `INCR a; EVAL ...` runs on borrowed shards, since a script may make any number of calls.
enum ExecPlan {
    case divided, onBorrowedShards, underLocks
    /// On borrowed shards if its commands are worth that, and otherwise under locks.
    case byCost

    struct Facts {
        var isDivisible = false
        var runsScripts = false
        /// It changes the node, or its user has lost permissions since MULTI, so each command is looked at on the client's core.
        var needsChecks = false
        var isFromPrimary = false
        var isLong = false
    }

    static func choose(_ facts: Facts) -> ExecPlan {
        if facts.runsScripts, !facts.needsChecks, !facts.isFromPrimary { return .onBorrowedShards }
        if facts.isDivisible { return .divided }
        if facts.isFromPrimary, facts.isLong { return .onBorrowedShards }
        return facts.needsChecks ? .underLocks : .byCost
    }
}

/// How a divided transaction that cannot run at once travels to the owners of its keys. Pure.
///
/// The cheapest way is the turn's wave, which it shares with other clients' requests. But the members of a wave run without asking each other,
/// so a transaction whose owners have to agree on aborting it needs messages of its own. So does one that is too large for a wave.
///
/// For example, `INCR a; INCR b` on two cores joins the wave. After `WATCH a` it goes alone: the owner of `b` has to hear whether `a` has changed.
enum DividedRoute {
    case inWave
    /// As a step of its own.
    case alone
    /// The same, straight to its only owner.
    case direct

    enum Owners { case several, thisCore, anotherCore }

    struct Facts {
        var owners: Owners
        /// Only the locks of other clients keep it from running on this core now.
        var awaitsLocksHere = false
        var isBehindSteps = false
        var isLocking = false
        var canAbort = false
        var fitsWave = true
    }

    static func choose(_ facts: Facts) -> DividedRoute {
        if facts.owners == .several { return facts.fitsWave && !facts.canAbort ? .inWave : .alone }
        if facts.awaitsLocksHere { return .direct }
        if facts.fitsWave, !(facts.canAbort && facts.isLocking) { return .inWave }
        return facts.owners == .anotherCore && !facts.isBehindSteps ? .direct : .alone
    }
}
