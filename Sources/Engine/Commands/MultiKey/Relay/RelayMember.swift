import CacheTables
import Keyspace
import Wire

/// One command of a `RelayBatch`.
struct RelayMember {
    /// Which function of `RelayVisit` runs it.
    enum Kind: UInt8 {
        case oneSide, listMove, setMove, firstPop, transfer, pairs, strings, algebra, oneSource, rounds
        /// Only its write is left, which it has brought along.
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
                default: .rounds
                }
        }
    }

    enum State: UInt8 { case waiting, underWay, done, failed }

    /// Its share of the run's buffers.
    let bytes: Range<Int>
    let ranges: Range<Int>
    let uses: Range<Int>
    let hash: KeyHash
    let command: CommandID
    let database: DatabaseIndex
    let version: RESPVersion
    let flags: CallFlags
    /// A bit for each side that has keys of it.
    let sides: UInt8
    /// Where it starts: with a source.
    let firstSide: UInt8
    /// Its client, if that has tracking on.
    var author: ClientAddress?
    /// Its place in `RelayVisit.waits`; -1 if it has a reply.
    var wait: Int32 = -1
    /// Its place in `RelayVisit.limiters`; -1 if its reply may have any size.
    var limiter: Int32 = -1
    /// A bit for the side on which a memory limit may refuse its result.
    var judgedSides: UInt8 = 0

    var kind: Kind
    var state = State.waiting
    /// How far it is. What the numbers mean depends on `kind`; it starts with 0.
    var stage: UInt8 = 0
    /// Of a move: the earlier one between the same keys that it may travel with, or -1.
    var leader: Int32 = -1
    /// Of a move: how many travel ahead of it. Of a pop: see `FirstPop.visit`.
    var rank: Int32 = 0
    var firstUntried: Int32 = 0
    /// A pop that has started before those that it conflicts with are done, and may only look.
    var isEarly = false
    var takesFromFront = false
    /// The source of an SMOVE has the member.
    var isFound = false
    /// One side has no room for its pairs.
    var lacksRoom = false
    /// What the value of a RENAME takes at its destination.
    var movedBytes = 0
    /// Its place in `RelayVisit.writes` or `RelayVisit.rounds`.
    var carried: Int32 = -1
    /// It has changed one side, and its next visit changes the other.
    var isHalfWritten = false
    /// Its place in `HeldRecords`.
    var held: Int32 = -1
    /// What its latest visit has copied, and its reply, in the run's buffers.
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

    /// It has changed nothing so far.
    mutating func startAgain() { (state, stage, rank, firstUntried, isEarly) = (.waiting, 0, 0, 0, false) }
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
