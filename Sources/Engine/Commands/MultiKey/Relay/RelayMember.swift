import CacheTables
import Keyspace
import Wire

/// One command of a `RelayBatch`.
struct RelayMember {
    /// Which function of `RelayVisit` runs it.
    enum Kind: UInt8 {
        case oneSide, listMove, setMove, firstPop, transfer, pairs, strings, algebra, oneSource, phases
        /// The member has computed its result on the other side, and only has to store it.
        case store

        init(of command: CommandID) {
            self =
                switch command {
                case .lmove, .blmove, .rpoplpush, .brpoplpush: .listMove
                case .smove: .setMove
                case .blpop, .brpop, .lmpop, .blmpop, .bzpopmin, .bzpopmax, .zmpop, .bzmpop: .firstPop
                case .copy, .rename, .renamenx: .transfer
                case .msetex, .msetnx: .pairs
                case .bitop, .lcs, .pfcount, .pfmerge: .strings
                case .sdiff, .sdiffstore, .sinter, .sintercard, .sinterstore, .sunion, .sunionstore, .zdiff,
                    .zdiffstore, .zinter, .zintercard, .zinterstore, .zunion, .zunionstore:
                    .algebra
                case .georadius, .georadiusbymember, .geosearchstore, .sort, .zrangestore: .oneSource
                default: .phases
                }
        }
    }

    enum State: UInt8 { case waiting, underWay, done, failed }

    /// Which of its visits comes next.
    enum Stage: UInt8 {
        /// The first one, on `firstSide`. A move reads its source there.
        case start
        /// The second one, on the other side. A move writes its destination there.
        case crossed
        /// The third one, on `firstSide` again. A move removes from its source there.
        case returned
    }

    /// Where its request, argument ranges and keys lie in the batch's buffers.
    let bytes: Range<Int>
    let ranges: Range<Int>
    let uses: Range<Int>
    let hash: KeyHash
    let command: CommandID
    let database: DatabaseIndex
    let version: RESPVersion
    let flags: CallFlags
    /// A bit for each side that owns one of its keys.
    let sides: UInt8
    /// The side of its first visit, which owns one of its source keys.
    let firstSide: UInt8
    /// Its client, if that has tracking on.
    var author: ClientAddress?
    /// Its place in `RelayVisit.waits`; -1 if it has a reply.
    var wait: Int32 = -1
    /// Its place in `RelayVisit.limiters`; -1 if its reply may have any size.
    var limiter: Int32 = -1
    /// A bit for the side on which a memory limit may refuse its result.
    var judgedSides: UInt8 = 0
    /// A bit for each side on which it has run.
    var visitedSides: UInt8 = 0

    var kind: Kind
    var state = State.waiting
    var stage = Stage.start
    /// For LMOVE and SMOVE: the earlier move between the same keys with which this one may travel, or -1.
    var leader: Int32 = -1
    /// For a move: the number of moves between the same keys that travel ahead of it. For a pop: see `FirstPop.visit`.
    var rank: Int32 = 0
    var firstUntried: Int32 = 0
    /// It is a pop that has started before the members that it conflicts with are done. It may look for empty keys, but not pop.
    var isEarly = false
    var takesFromFront = false
    /// The source of an SMOVE has the member.
    var isFound = false
    /// The first side's sources of a set operation were too large to copy.
    var hasLargeSources = false
    /// One side has no memory for its keys of an MSETNX or MSETEX.
    var lacksRoom = false
    /// The memory that the value of a RENAME uses at its destination.
    var movedBytes = 0
    /// Its place in `RelayVisit.writes` or `RelayVisit.phases`.
    var carried: Int32 = -1
    /// It has changed one side, and its next visit changes the other.
    var isHalfWritten = false
    /// Its place in `HeldRecords`.
    var held: Int32 = -1
    /// Where the bytes that its latest visit has copied (its parcel), and its reply, lie in the batch's buffers.
    var parcel = 0..<0
    var reply = 0..<0
    var cycles: UInt64 = 0

    init(
        _ call: borrowing Call, version: RESPVersion, sides: UInt8, writes: WrittenKeys, first: KeyUse,
        bytes: Range<Int>, ranges: Range<Int>, uses: Range<Int>
    ) {
        (self.bytes, self.ranges, self.uses, self.version, self.sides) = (bytes, ranges, uses, version, sides)
        (hash, command, database, flags) = (call.hash, call.command, call.database, call.flags)
        kind = sides == 3 ? Kind(of: call.command) : .oneSide
        firstSide = sides == 3 && writes == .first ? 1 - first.side : first.side
    }

    /// Resets a member that has not changed any key yet.
    mutating func startAgain() {
        (state, stage, rank, firstUntried, isEarly) = (.waiting, .start, 0, 0, false)
    }
}

/// One key among a member's arguments.
struct KeyUse {
    let hash: KeyHash
    let argument: Int32
    let side: UInt8
    let isWritten: Bool
    /// Its position in `RelayBatch.keys`.
    var key: Int32 = 0
    /// How many earlier uses of the key must be done if this one writes, or else how many earlier writes.
    var awaited: Int32 = 0

    var index: Int { Int(argument) }
}

/// Which of its keys a command may change.
enum WrittenKeys {
    case none, first, second, all

    init(by command: CommandID) {
        self =
            switch command {
            case .bitop, .geosearchstore, .pfmerge, .sdiffstore, .sinterstore, .sunionstore, .zdiffstore,
                .zinterstore, .zrangestore, .zunionstore:
                .first
            case .copy, .georadius, .georadiusbymember, .sort: .second
            default: CommandTable.profile(of: command).flags.contains(.write) ? .all : .none
            }
    }

    func contains(_ position: Int) -> Bool {
        self == .all || self == .first && position == 0 || self == .second && position > 0
    }
}
