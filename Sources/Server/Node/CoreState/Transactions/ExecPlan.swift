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
