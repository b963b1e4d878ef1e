/// How a read of a key under stampede protection is routed. Pure.
///
/// When such a key is missing, one reader fills it and the others wait for the value. That wait holds up everything else on the reader's
/// connection, which a transaction, the replication stream, pushes and a proxy's other clients cannot bear. And the others would wait in vain
/// for a reader that may not write the key. All of these read in the plain way.
///
/// For example, fifty clients GET a missing key: each read is marked, so the owner lets one miss and has 49 wait. The same GET inside MULTI
/// just misses.
enum ProtectedRead {
    case plain, keyByKey, marked

    /// - Parameter mayHaveToFill: the key may be missing, and the client may write it. Called only if its answer matters.
    static func choose(_ flags: Connection.Flags, isSingle: Bool, mayHaveToFill: () -> Bool) -> ProtectedRead
    {
        guard flags.isDisjoint(with: [.silenced, .executing, .primaryLink, .subscribed, .dropsOutput]),
            !flags.contains(.shared) || flags.contains(.takesMissReports)
        else { return .plain }
        return !isSingle ? .keyByKey : mayHaveToFill() ? .marked : .plain
    }
}
