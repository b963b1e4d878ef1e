import ClusterProtocol

/// What cluster mode adds to a transaction.
package struct TransactionRouting {
    /// ASKING came before MULTI.
    package var isAsking = false
    /// Set by EXEC if the slot is moving: the keys are looked up once they are locked.
    package var check: (request: RoutingTable.Request, keys: NeededKeys)?

    package init() {}
}

/// The keys that must be on this node for work in a moving slot to run.
package struct NeededKeys: Sendable {
    package var names: Set<[UInt8]> = []
    /// It also reads keys that it forms from a pattern, as SORT BY does.
    package var hasUnknown = false

    package init() {}
}
