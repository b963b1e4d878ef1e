import Commands
import Reactor

/// Judges how long requests wait under a memory limit, in a run in which nothing else delays them.
final class WaitRecord {
    static let fillerBytes = 300
    /// With its name and header.
    private static let fillerEntryBytes = 352
    /// With this cost and the least `maxmemory-eviction-tenacity`, a slice of eviction takes `sliceBytes`.
    static let evictionNanos: UInt64 = 1000
    private static let sliceBytes = 8 * fillerBytes
    private static let turnsMax = 20
    /// Cores that poll take that many turns while a sleeping one is woken.
    private static let idleNanosMax: UInt64 = 5_000_000

    /// 0 while nothing is judged.
    var cores = 0
    var isOn: Bool { cores > 0 }

    /// Bytes that clients have sent or stored, and those of them for which twice as many have not been evicted since.
    private var (added, outstanding) = (0, 0)
    private var evicted = 0
    private var open: [ObjectIdentifier: (paid: Int, evicted: Int, ahead: Int, weight: Int)] = [:]
    private var progressAt = Instant.past
    private var idleTurns: [Int: Int] = [:]
    private var traffic: [Int: UInt64] = [:]

    /// By core: what it has evicted since its size was last sampled, which hides as much growth.
    private var hiddenBytes: [Int: Int] = [:]

    func noteChange(_ bytes: Int, of core: Int) {
        noteGrowth(max(0, bytes + (hiddenBytes.removeValue(forKey: core) ?? 0)))
    }

    private func noteGrowth(_ bytes: Int) {
        if isOn { (added, outstanding) = (added + bytes, outstanding + bytes) }
    }

    /// The size of any other victim is not known.
    func noteEvictedKey(ofAtMost bytes: Int, on core: Int) { hiddenBytes[core, default: 0] += bytes }

    func noteEvictedFiller(on core: Int) {
        hiddenBytes[core, default: 0] += Self.fillerEntryBytes
        (evicted, outstanding) = (evicted + Self.fillerBytes, max(0, outstanding - Self.fillerBytes / 2))
    }

    func noteProgress(at instant: Instant) { if isOn { (progressAt, idleTurns) = (instant, [:]) } }

    func noteSent(_ request: Request, at instant: Instant) {
        guard isOn else { return }
        if open.isEmpty { noteProgress(at: instant) }
        noteGrowth(request.byteCount + Self.fillerBytes * request.wire.count)
        // Each command across cores takes some turns, so a long transaction counts as several of the usual four commands.
        // Those that move data between keys take their round trips one after the other, as many as each would alone.
        let moves = request.operations.count {
            CommandTable.profile(of: $0.template.command).route == .multiKey
        }
        let weight = max(1, request.operations.count / 4, moves)
        let ahead = open.values.reduce(0) { $0 + $1.weight }
        open[ObjectIdentifier(request)] = (added - outstanding, evicted, ahead, weight)
    }

    /// The network may take many turns to deliver a request, piece by piece. Its wait begins with the last one.
    func noteArrival(of request: Request) {
        noteSituation(
            "a request arrives while an excess is evicted",
            if: open[ObjectIdentifier(request)]?.evicted ?? .max < evicted)
        open[ObjectIdentifier(request)]?.evicted = evicted
    }

    /// A reply is sent together with those to the rest of its pipeline, so only the last one is judged.
    func judge(answered request: Request, at instant: Instant) throws(Finding) {
        defer { open[ObjectIdentifier(request)] = nil }
        noteProgress(at: instant)
        if request.client?.awaitedCount ?? 0 == 0 { try judge(waitOf: request) }
    }

    func judge(waitOf request: Request) throws(Finding) {
        guard let start = open[ObjectIdentifier(request)] else { return }
        let slices = Self.turnsMax * cores * (start.weight + start.ahead)
        let allowed = 2 * (added - start.paid) + slices * Self.sliceBytes
        guard evicted - start.evicted > allowed else { return }
        throw Finding(
            .slowReply, "\(evicted - start.evicted) bytes instead of \(allowed) went during \(request)")
    }

    /// - Parameter bytes: all that the core has received and sent.
    func isIdle(afterTurnOf core: Int, bytes: UInt64, at instant: Instant) -> Bool {
        guard isOn, !open.isEmpty else { return false }
        if traffic.updateValue(bytes, forKey: core) != bytes { noteProgress(at: instant) }
        idleTurns[core, default: 0] += 1
        guard idleTurns[core, default: 0] > Self.turnsMax,
            instant.nanoseconds(since: progressAt) > Self.idleNanosMax
        else { return false }
        noteProgress(at: instant)
        return true
    }
}
