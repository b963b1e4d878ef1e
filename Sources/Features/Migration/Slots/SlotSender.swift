import CacheTables
import ClusterProtocol
import Commands
import Hooks
import Journal
import Links
import ReplicationProtocol
import Wire

/// The source's connection to the target of a slot migration, and what remains to be sent. Lives on core 0.
///
/// It sends the current state of small keys: a scan finds every key once, and the journal names those to send again. Large keys are
/// left to `LargeKeyTracker`. No snapshot of the shard is needed, so a migration can overlap a BGSAVE or a full sync.
final class SlotSender {
    /// No further round begins above these.
    static let unansweredMax = 32_768
    static let unsentBytesMax = 4 << 20
    /// The job fails when unread journal bytes and the names of changed keys exceed this.
    static let backlogBytesMax = 256 << 20
    static let silenceMillisMax: Int64 = 60_000
    /// For each core.
    private static let changesPerRound = 1024
    private static let bytesPerName = 48

    let job: String
    let link: Link
    var slots = SlotSet.empty
    var bytesPerSecond = 0
    /// The rate limit holds back the scan until then, in nanoseconds.
    var scanResumesAt: UInt64 = 0
    /// Nil before the copy begins.
    var journalCursor: Journal.Cursor?
    /// By core; nil once its scan is complete.
    var scanCursors: [UInt64?] = []
    /// The answers so far to the round that is under way; nil between rounds.
    var round: [SlotChunk]?
    /// The last `readChanges` has reached the end of the journal.
    var hasReadJournal = false
    /// The target learns of an invalidation by the DELs of its keys: the command itself, arriving late, would remove newer values of
    /// the target's own slots. These count the invalidations in the journal, those before the last round, and those whose keys are gone.
    var invalidations = (read: 0, beforeRound: 0, reclaimed: 0)
    /// When the cores may be asked about them again, in nanoseconds.
    var nextReclaimCheck: UInt64 = 0
    var keysSent = 0
    var bytesSent = 0
    var commandsSent = 0
    /// The positions among `commandsSent` of those whose replies go to the machine.
    var questions: [Int] = []
    var heardAt: Int64
    let large = LargeKeyTracker()
    /// The tracker's commands that have been sent and not answered, with their positions among `commandsSent`.
    var awaited: ArraySlice<(position: Int, purpose: LargeKeyTracker.Purpose)> = []
    /// How far the journal has been read.
    private(set) var journalPosition: Int64 = 0

    private var replyCount = 0
    private var parser = ReplyParser()
    private var scanner = StreamScanner()
    private var journalBytes = ByteBuffer()
    /// Keys to send again. The array keeps simulations repeatable.
    private(set) var changed: [[UInt8]] = []
    private var changedSet: Set<[UInt8]> = []
    private var changedBytes = 0

    init(job: String, link: Link, now: Int64) { (self.job, self.link, heardAt) = (job, link, now) }

    var unanswered: Int { commandsSent - replyCount }
    var isScanning: Bool { scanCursors.contains { $0 != nil } }
    var awaitsReclaiming: Bool { invalidations.reclaimed < invalidations.read }
    /// What the target lacks, counted in keys. Nil until everything that the scan finds has been sent once.
    var backlog: Int? {
        guard !isScanning, large.scanned.isEmpty else { return nil }
        return large.isSending
            ? .max
            : changed.count + large.released.count + large.purposes.count + awaited.count
                + (awaitsReclaiming ? 1 : 0)
    }
    /// The scan gives the link to the changed keys, whose names would otherwise grow for as long as it takes.
    var hasManyChanges: Bool { changedBytes > 8 << 20 }
    var hasRoom: Bool { unanswered < Self.unansweredMax && link.unsentBytes < Self.unsentBytesMax }

    /// Consumes the complete replies, and returns those to questions.
    func takeReplies(_ input: inout ByteBuffer, now: Int64) throws(ReplicationError) -> [String] {
        var (position, answers) = (0, [String]())
        while position < input.count {
            let rest = input.bytes.from(position)
            let outcome = parser.next(rest)
            if case .incomplete = outcome, rest.byteCount < 64 << 10 { break }
            guard case .reply(_, let length) = outcome else {
                throw ReplicationError("malformed reply from the target")
            }
            let error = rest.byte(at: 0) == UInt8(ascii: "-") ? Self.firstValue(in: rest) : nil
            var isAccepted = error == nil
            if let first = awaited.first, first.position == replyCount {
                awaited.removeFirst()
                isAccepted = large.takeReply(to: first.purpose, error: error)
            }
            guard isAccepted else { throw Self.failure(error ?? "") }
            if questions.first == replyCount {
                questions.removeFirst()
                answers.append(Self.firstValue(in: rest))
            }
            (position, replyCount, heardAt) = (position + length, replyCount + 1, now)
        }
        if position > 0 { input.removePrefix(position) }
        return answers
    }

    private static func failure(_ reply: String) -> ReplicationError {
        let isLogin = reply.hasPrefix("NOAUTH") || reply.hasPrefix("WRONGPASS")
        return ReplicationError(
            "the target replied: \(reply)" + (isLogin ? " (set masterauth on the source)" : ""))
    }

    private static func firstValue(in reply: RawSpan, at start: Int = 0) -> String {
        guard case .element(let element) = ReplyElement.read(reply, at: start) else { return "" }
        return element.parts > 0
            ? firstValue(in: reply, at: element.end) : reply.extracting(element.payload).text
    }

    /// Notes the keys of a slice of the journal. Returns whether it has reached the end that the journal had before the call.
    func readChanges(from journal: Journal) throws(ReplicationError) -> Bool {
        guard let journalCursor else { return false }
        let end = journal.end
        let slice = max(256 << 10, Journal.sliceBytes(forLag: Int64(journal.lag(of: journalCursor))))
        let position = journal.read(journalCursor, into: &journalBytes, bytesMax: slice)
        try noteCommands(in: &journalBytes)
        large.endBatch()
        journalPosition = position
        guard changedBytes + large.output.buffer.count + Int(max(0, end - position)) <= Self.backlogBytesMax
        else {
            throw ReplicationError("keys change faster than the target accepts them")
        }
        return position >= end
    }

    private func noteCommands(in buffer: inout ByteBuffer) throws(ReplicationError) {
        guard let batch = try scanner.next(buffer.bytes, judge: { self.noteKeys(of: $0) }) else { return }
        buffer.removePrefix(batch.length)
    }

    private func noteKeys(of arguments: Arguments) -> StreamScanner.Verdict {
        if arguments[0].spells(KeySender.markerRecord) { large.sender?.noteMarker(arguments) }
        if let invalidation = TagRequest.recorded(in: arguments) {
            if invalidation.isSoft { large.pass(invalidation) } else { invalidations.read += 1 }
            return .apply
        }
        guard let command = CommandTable.find(arguments[0]),
            case let keys = command.keyIndices(in: arguments),
            !large.follow(command, arguments)
        else { return .apply }
        for index in keys.count > 1 ? command.writtenKeyIndices(in: arguments) : Array(keys)
        where slots.contains(Int(Slot.of(key: arguments[index]).rawValue)) {
            let key = arguments[index].copied()
            large.noteReplaced(key)
            noteChange(of: key)
        }
        return .apply
    }

    func noteChange(of key: [UInt8]) {
        guard changedSet.insert(key).inserted else { return }
        changed.append(key)
        changedBytes += key.count + Self.bytesPerName
    }

    /// The changed keys for the next round. During the scan a few are left, so that a hot key is not sent in every round.
    func takeChanges() -> [[UInt8]] {
        guard !isScanning || changedBytes > 1 << 20 else { return [] }
        let keys = Array(changed.suffix(Self.changesPerRound * max(1, scanCursors.count)))
        changed.removeLast(keys.count)
        for key in keys {
            changedSet.remove(key)
            changedBytes -= key.count + Self.bytesPerName
        }
        return keys
    }
}
