/// How a read of a key under stampede protection is routed. Pure.
///
/// When such a key is missing, one reader fills it and the others wait for the value. That wait holds up everything else on the reader's
/// connection, which a transaction, the replication stream, pushes and a proxy's other clients cannot bear. And the others would wait in vain
/// for a reader that may not write the key. All of these read in the plain way.
///
/// For example, fifty clients GET a missing key: each read is marked, so the owner lets one miss and has 49 wait. The same GET inside MULTI
/// just misses.
enum ProtectedRead {
    case plain, afterReplies, keyByKey, marked

    /// The closures are called only if their answer matters.
    /// - Parameters:
    ///   - sharesKeys: its client has a step in flight for one of its keys.
    ///   - mayHaveToFill: the key may be missing, and the client may write it.
    static func choose(
        _ flags: Connection.Flags, isSingle: Bool, sharesKeys: () -> Bool,
        mayHaveToFill: () -> Bool
    ) -> ProtectedRead {
        guard flags.isDisjoint(with: [.silenced, .executing, .primaryLink, .subscribed, .dropsOutput]),
            !flags.contains(.shared) || flags.contains(.takesMissReports)
        else { return .plain }
        if sharesKeys() { return .afterReplies }
        return !isSingle ? .keyByKey : mayHaveToFill() ? .marked : .plain
    }
}
