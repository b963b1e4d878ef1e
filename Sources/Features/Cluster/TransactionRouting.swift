import ClusterProtocol

/// What cluster mode adds to a transaction.
package struct TransactionRouting {
    /// ASKING came before MULTI.
    package var isAsking = false
    /// Set by EXEC if the slot is moving: the keys are looked up once they are locked.
    package var check: (request: RoutingTable.Request, keys: Set<[UInt8]>)?

    package init() {}
}
