import Hooks

/// Chooses which other cores evict for what was written on this one. Lives on one core.
///
/// On average each core gets a part in proportion to its evictable bytes. Telling all of them in every turn would cost a
/// cache miss per core, so a debt goes to the next few in rotation, one per `portion` of it, and their parts are scaled up.
struct DebtRotation {
    /// Bytes that have not filled a portion yet.
    private var pending = 0
    /// The last recipient, as a distance from this core.
    private var distance = 0

    /// Bytes worth telling another core about. All cores together keep back at most a 256th of the limit.
    static func portion(limit: Int, coreCount: Int) -> Int { max(1, min(16 << 10, limit / 256 / coreCount)) }

    /// Bytes of debt worth waking a core for. All cores together sleep over at most a 64th of the limit.
    static func worthWaking(limit: Int, coreCount: Int) -> Int {
        max(1, min(64 << 10, limit / 64 / coreCount))
    }

    /// Adds a debt. Returns how many cores to tell now, and the debt of which each takes its proportional part.
    mutating func add(_ debt: Int, portion: Int, others: Int) -> (recipients: Int, scaledDebt: Int) {
        pending += debt
        let recipients = min(others, pending / portion)
        guard recipients > 0 else { return (0, 0) }
        defer { pending = 0 }
        return (recipients, Int(clamping: Int128(pending) * Int128(others) / Int128(recipients)))
    }

    /// The next core to tell; never `own`.
    mutating func nextRecipient(besides own: CoreID, coreCount: Int) -> CoreID {
        distance = distance + 1 < coreCount ? distance + 1 : 1
        return CoreID((own.index + distance) % coreCount)
    }
}
