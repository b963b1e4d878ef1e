/// A command or transaction that divides like those of a wave, but needs locks: a flush, a large write, a transaction that can abort, or a
/// script's command on borrowed shards. Each shard runs its share (`Part.commands`).
struct DividedWork {
    /// Nil for a transaction.
    var command: StepCommand?
    /// A transaction that WATCH or a slot migration can abort.
    var transaction: Transaction?
    /// The `Wave` that puts its reply together; nil if one core has all of it.
    var number: Int32?
    /// The origin records the command as it came. Otherwise the shards record their shares.
    var isVerbatim = false
    /// No shard runs its share before all have their keys, so that each of them can still refuse it.
    var awaitsAllLocks = false

    /// It is an MSET for which a shard may have no room, so all of them store in a way that can be taken back.
    var storesForNow: Bool { command?.id == .mset }
}
