import BasicContainers
import Commands
import Hooks
import Keyspace
import Wire

/// Commands and transactions of one turn, from any clients, that cross the cores as one step. Each command has one owner or divides by
/// key (`Division`), and each shard gets its shares, in order, in one batch (`Part.commands`).
///
///     members    MSET a 1 b 2 │ GET a │ MULTI  INCR b  DEL a b  EXEC
///     core 0     MSET a 1       GET a                  DEL a
///     core 1     MSET b 2                      INCR b  DEL b
///
/// A divided MSET must not stay in part if one shard is full. So those are stored first, in a way that can be taken back, and the
/// other commands follow when all shards have answered. `OpenRun` sees to it that this changes no outcome.
///
/// The origin changes it only while no part is at work, and reuses it once it has replied.
final class Run {
    enum Kind {
        /// Only divided MSETs, which need no time: one round.
        case stores
        /// Only divided DELs and UNLINKs. The origin corrects their counts for the step's time: one round.
        case deletes
        /// The shards first agree on a time: two rounds. A primary's commands see no key expire, and need one.
        case mixed
    }

    /// What gets one reply.
    struct Member {
        enum Form {
            case command
            case transaction
            /// A gathering has run and counted it before.
            case repeatedRead
        }

        let client: Step.Client
        let form: Form
        let isWrite: Bool
        let commandCount: Int
    }

    /// What the origin needs to put the replies together.
    struct Contents: ~Copyable {
        var members = UniqueArray<Member>()
        /// By command; 0 if one core runs it whole. A divided one may have only one share, if it has joined for its order.
        var shareCounts = UniqueArray<UInt16>()
        /// By share.
        var partOfShare = UniqueArray<UInt16>()
        /// For each key of each divided MGET, its share within the command.
        var shareOfKey: [UInt16] = []
        /// The divided commands, as they came.
        var divided = HopBatch.Body()
        var kind: Kind?
        var storesFirst = false
        var isWrite = false
        var isReplayed = false

        init() {}

        mutating func reset() {
            members.removeAll(keepingCapacity: true)
            shareCounts.removeAll(keepingCapacity: shareCounts.count <= 4096)
            partOfShare.removeAll(keepingCapacity: partOfShare.count <= 4096)
            shareOfKey.removeAll(keepingCapacity: shareOfKey.count <= 4096)
            divided.reset()
            (kind, storesFirst, isWrite, isReplayed) = (nil, false, false, false)
        }
    }

    var contents = Contents()
    /// The only member, if its watches or its slot can abort it.
    var transaction: Transaction?
    /// The divided MSETs for which some shard had no room.
    var refused: Set<Int32> = []

    /// The divided commands that the origin has to record, when all parts are done. The shards record those of a mixed run.
    func recordedCommands(_ parts: [Part]) -> [Int] {
        switch contents.kind {
        case .stores: contents.divided.requests.indices.filter { !refused.contains(Int32($0)) }
        case .deletes: Set(parts.flatMap(\.changedBy)).sorted()
        case .mixed, nil: []
        }
    }
}

/// Reads the replies of a run's commands out of its parts, in the order of the commands.
struct RunReader {
    private let batches: [HopBatch]
    /// By part: its next reply.
    private var cursors: [Int]
    private var (command, share, key, divided) = (0, 0, 0, 0)
    /// By divided command: how many of the keys that it has removed had expired at the step's time.
    private var expired: [Int: Int] = [:]

    init(_ step: Step) {
        batches = step.parts.compactMap(\.commands)
        cursors = Array(repeating: 0, count: batches.count)
        for part in step.parts where part.earliestDeadline < step.now {
            for deadline in part.deadlines where deadline.time < step.now {
                expired[deadline.command, default: 0] += 1
            }
        }
    }

    /// A command that was divided.
    struct Divided {
        /// Its place in `Run.Contents.divided`.
        let number: Int
        /// It is an MSET that was stored first, and its reply is left to the caller.
        let wasStoredFirst: Bool
        /// What its slowest share took, if that belongs in the slow log; otherwise 0.
        let slowCycles: UInt64
    }

    /// Writes the reply of the next command.
    mutating func writeNext(
        of run: borrowing Run.Contents, using merge: inout ReplyMerge, to reply: inout ReplyWriter
    ) -> Divided? {
        let count = Int(run.shareCounts[command])
        defer { (command, share) = (command + 1, share + max(1, count)) }
        guard count > 0 else {
            let part = Int(run.partOfShare[share])
            batches[part].body.writeReply(cursors[part], to: &reply)
            cursors[part] += 1
            return nil
        }
        let request = run.divided.requests[divided]
        defer { divided += 1 }
        guard request.command != .mset || run.isReplayed else {
            for position in share..<share + count { cursors[Int(run.partOfShare[position])] += 1 }
            return Divided(number: divided, wasStoredFirst: true, slowCycles: 0)
        }
        var slowCycles: UInt64 = 0
        merge.begin(partCount: count)
        for position in 0..<count {
            let part = Int(run.partOfShare[share + position])
            slowCycles = max(slowCycles, batches[part].body.addShare(cursors[part], to: &merge, as: position))
            cursors[part] += 1
        }
        if !expired.isEmpty, let number = expired[divided] { merge.subtract(number, after: count) }
        let way = CommandTable.profile(of: request.command).route.merge
        if way == .gather {
            let end = key + Int(request.rangeCount) - 1
            merge.partOfKey += run.shareOfKey[key..<end]
            key = end
        }
        merge.write(way, into: &reply)
        return Divided(number: divided, wasStoredFirst: false, slowCycles: slowCycles)
    }
}

extension HopBatch.Body {
    /// Returns the share's `slowCycles`.
    fileprivate borrowing func addShare(_ index: Int, to merge: inout ReplyMerge, as part: Int) -> UInt64 {
        merge.add(reply(index), of: part)
        guard case .share(_, let slowCycles, _, _) = requests[index].asker else { return 0 }
        return slowCycles
    }
}

extension ReplyMerge {
    /// Takes a number off the sum of so many parts.
    mutating func subtract(_ number: Int, after partCount: Int) {
        let reply = Array(":-\(number)\r\n".utf8)
        begin(partCount: 1)
        add(reply.span.raw, of: partCount)
    }
}
