import Commands
import PersistenceFiles
import Durability
import Glibc
import Keyspace
import Reactor
import Scripting
import Wire

/// One core's place in the replay. Lives on its core.
struct LogReplay: ~Copyable {
    let job: LogReplayJob
    private let disk: any Disk
    private var fileIndex = 0
    /// Bytes of the file that have been read.
    private var readTo = 0
    /// What has been read and not executed yet.
    private var window = ByteBuffer()
    /// The next record in the window.
    private var place = 0
    /// The window's offset in the file.
    private var windowStart = 0
    private var scanner = LogScanner(verifying: false)
    private var ranges: [ArgumentRange] = []
    private var database = DatabaseIndex(rawValue: 0)
    /// Records that data of several cores went into; the one waited for, if one is.
    private var tables = 0
    private var isAwaiting = false
    /// Of the record that is waited for.
    private var plan: Plan?
    /// What the next record, a removal, presupposes has been lost.
    private var isSkipping = false
    /// Keys that are there only because of that. What follows, in any file, takes them for gone.
    private(set) var kept: Set<KeptKey> = []

    /// A key whose removal was left out.
    struct KeptKey: Hashable {
        var database: DatabaseIndex
        let name: [UInt8]
    }

    /// Bytes read at a time, and about what one step works off.
    private static let blockBytes = 1 << 20

    init(_ job: LogReplayJob, disk: any Disk) {
        self.job = job
        self.disk = disk
        beginFile()
    }

    /// Stands at the beginning of a file, which says itself which database it means.
    private mutating func beginFile() {
        let start = fileIndex < job.files.count ? job.files[fileIndex].start : 0
        (readTo, windowStart) = (start, start)
        scanner = LogScanner(verifying: false)
        database = DatabaseIndex(rawValue: 0)
        isSkipping = false
    }

    /// What a step has come to.
    enum Progress {
        case busy
        case done
    }

    /// Why a log cannot be replayed.
    struct Failure: Error {
        let text: String
    }

    /// Executes records for about so long.
    mutating func step(on state: inout CoreState, micros: Int64) throws(Failure) -> Progress {
        guard fileIndex < job.files.count else { return .done }
        let file = job.files[fileIndex]
        var taken = ByteBuffer()
        swap(&taken, &window)
        defer { swap(&taken, &window) }
        let before = place
        let needsMore = try execute(taken, on: &state, until: Cycles.now() &+ Cycles.ticks(micros: micros))
        job.note(place - before, by: state.id)
        guard needsMore else { return .busy }
        taken.removePrefix(place)
        windowStart += place
        place = 0
        guard readTo < file.end else {
            guard taken.isEmpty else {
                throw Failure(
                    text:
                        "\(file.path): offset \(windowStart): the records have changed since they were checked"
                )
            }
            fileIndex += 1
            beginFile()
            return .busy
        }
        try read(file, into: &taken)
        return .busy
    }

    private mutating func read(
        _ file: LogReplayJob.File, into window: inout ByteBuffer
    ) throws(Failure) {
        do throws(DiskError) {
            // A record longer than what there is doubles it.
            let count = min(max(Self.blockBytes, window.count), file.end - readTo)
            let bytes = try disk.read(file.path, from: readTo, count: count)
            guard !bytes.isEmpty else { throw DiskError(errno: EIO) }
            window.append(bytes)
            readTo += bytes.count
        } catch {
            throw Failure(text: "\(file.path) cannot be read: \(error)")
        }
    }

    /// Executes the whole records of the window, from `place` on, until that time. True if it holds no more of them.
    private mutating func execute(
        _ window: borrowing ByteBuffer, on state: inout CoreState, until end: UInt64
    ) throws(Failure) -> Bool {
        while Cycles.now() < end {
            ranges.removeAll(keepingCapacity: true)
            let rest = window.bytes.from(place)
            switch scanner.next(rest, appendingTo: &ranges) {
            case .incomplete: return true
            case .annotation(let length):
                if let other = LogAnnotation.after(in: rest.extracting(0..<length)) {
                    isSkipping = !job.holds(other, besides: job.files[fileIndex])
                }
                place += length
            case .request(let length) where isSkipping && ranges.count > 1:
                let key = ranges[1]
                let name = rest.extracting(Int(key.offset)..<Int(key.offset + key.length)).copied()
                kept.insert(KeptKey(database: database, name: name))
                place += length
                isSkipping = false
            case .request(let length):
                isSkipping = false
                var mine: [ArgumentRange] = []
                swap(&mine, &ranges)
                try perform(mine, of: rest.extracting(0..<length), on: &state)
                swap(&mine, &ranges)
                // The same record again, when all have come here.
                guard !isAwaiting else { return false }
                place += length
            case .broken, .wrongSum:
                throw failure("the records have changed since they were checked")
            }
        }
        return false
    }

    private func failure(_ reason: String) -> Failure {
        Failure(text: "\(job.files[fileIndex].path): offset \(windowStart + place): \(reason)")
    }

    private mutating func perform(
        _ ranges: [ArgumentRange], of bytes: RawSpan, on state: inout CoreState
    ) throws(Failure) {
        try perform(Arguments(bytes: bytes, ranges: ranges.span), on: &state)
    }

    private mutating func perform(_ arguments: Arguments, on state: inout CoreState) throws(Failure) {
        let command: CommandID
        do throws(ForeignRecord) {
            command = try ForeignRecord.command(of: arguments)
        } catch {
            throw failure("\(error.reason); to start without the AOF, move its directory away")
        }
        // Redis's transactions: their commands follow one by one.
        if command == .multi || command == .exec { return }
        if command == .function {
            guard let error = state.replayFunctionChange(arguments) else { return }
            throw failure("'FUNCTION' answers: \(error.text)")
        }
        if command == .select { return try select(arguments, of: state.tuning.databases) }
        let profile = CommandTable.profile(of: command)
        if !kept.isEmpty {
            removeKept(command.keyIndices(in: arguments), arguments, on: &state)
        }
        guard profile.flags.contains(.write) else {
            return passOver(command, arguments, "changes no data", on: state)
        }
        switch profile.route {
        case .connection: passOver(command, arguments, "changes no data", on: state)
        case .everyShard:
            if !kept.isEmpty { followKept(command, arguments) }
            try run(command, arguments, on: &state)
        case .firstKey:
            let key = arguments[Int(profile.keys.first)]
            guard state.owner(of: key) == state.id else { return }
            try run(command, arguments, on: &state)
        case .eachKey: try runOwn(command, arguments, profile, on: &state)
        case .multiKey: try runTogether(command, arguments, profile, on: &state)
        }
    }

    /// The removals that were left out are made up for where their keys are used anew.
    private mutating func removeKept(
        _ indices: KeyIndices, _ arguments: borrowing Arguments, on state: inout CoreState
    ) {
        for index in indices {
            let key = arguments[index]
            guard kept.remove(KeptKey(database: database, name: key.copied())) != nil,
                state.owner(of: key) == state.id
            else { continue }
            if let id = state.shard.find(key, state.shard.hash(key), in: database, at: state.now, .peek) {
                state.shard.remove(id, in: database)
            }
        }
    }

    /// A command changes whole databases, and with them what was kept there.
    private mutating func followKept(_ command: CommandID, _ arguments: borrowing Arguments) {
        switch command {
        case .flushall: kept = []
        case .flushdb: kept = kept.filter { $0.database != database }
        case .swapdb:
            guard let one = Decimal.parse(arguments[1]), let other = Decimal.parse(arguments[2]) else {
                return
            }
            kept = Set(
                kept.map { key in
                    switch Int64(key.database.number) {
                    case one:
                        KeptKey(database: DatabaseIndex(number: UInt16(clamping: other)), name: key.name)
                    case other:
                        KeptKey(database: DatabaseIndex(number: UInt16(clamping: one)), name: key.name)
                    default: key
                    }
                })
        default: break
        }
    }

    private mutating func select(_ arguments: borrowing Arguments, of count: Int) throws(Failure) {
        guard arguments.count == 2, let number = Decimal.parse(arguments[1]), 0..<Int64(count) ~= number
        else {
            throw failure("SELECT of a database beyond the \(count) configured; raise 'databases'")
        }
        database = DatabaseIndex(number: number)
    }

    /// Which argument is the first key, if there is one.
    private static func firstKey(of command: CommandID, _ arguments: Arguments) -> Int? {
        let first = Int(CommandTable.profile(of: command).keys.first)
        return first > 0 && first < arguments.count ? first : nil
    }

    @_lifetime(copy arguments)
    private func call(_ command: CommandID, _ arguments: Arguments, on state: borrowing CoreState) -> Call {
        let hash = Self.firstKey(of: command, arguments).map { state.shard.hash(arguments[$0]) } ?? .none
        return Call(
            command, arguments, hash: hash, database: database, now: state.now, flags: .replays,
            stringLengthMax: Int(UInt32.max) >> 1, databaseCount: state.tuning.databases)
    }

    private func run(_ command: CommandID, _ arguments: Arguments, on state: inout CoreState) throws(Failure)
    {
        var reply = ReplyWriter(version: .v2)
        Executor.execute(call(command, arguments, on: state), on: &state.shard, reply: &reply)
        try judge(reply.buffer.bytes, to: command, arguments, on: state)
    }

    /// What a record answers. An error means that the data before it is not what it was (a base that has been repaired): the record
    /// changes nothing, as with redis-server, and what follows counts. Where there is no room, or an option is unknown, going on would
    /// lose data.
    private func judge(
        _ reply: RawSpan, to command: CommandID, _ arguments: Arguments, on state: borrowing CoreState
    ) throws(Failure) {
        guard reply.byteCount > 0, reply.byte(at: 0) == UInt8(ascii: "-") else { return }
        let error = String(decoding: reply.copied().dropFirst().prefix { $0 != 0x0D }, as: UTF8.self)
        if error.hasPrefix("OOM ") || error == "ERR syntax error" {
            throw failure("'\(arguments[0].text)' answers: \(error)")
        }
        passOver(command, arguments, "answers: \(error)", on: state)
    }

    /// Says that a record changes nothing. Several cores may come to that: the one that owns its first key speaks.
    private func passOver(
        _ command: CommandID, _ arguments: Arguments, _ reason: String, on state: borrowing CoreState
    ) {
        let key = Self.firstKey(of: command, arguments)
        let speaker = key.map { state.owner(of: arguments[$0]) } ?? CoreState.director
        guard speaker == state.id, job.countPassedOver() <= LogReplayJob.passedOverNamed else { return }
        let text = failure("'\(arguments[0].text)' \(reason)").text
        state.node.sink.logger(core: state.id.index).error("append-only file: skipped: \(text)")
    }

    /// A command whose keys are independent of each other: with those that are ours.
    private mutating func runOwn(
        _ command: CommandID, _ arguments: Arguments, _ profile: CommandProfile, on state: inout CoreState
    ) throws(Failure) {
        let step = Int(profile.keys.step)
        guard state.coreCount > 1, profile.pairsUp(argumentCount: arguments.count) else {
            return try run(command, arguments, on: &state)
        }
        var own: [ArgumentRange] = [arguments.ranges[0]]
        for index in command.keyIndices(in: arguments)
        where state.owner(of: arguments[index]) == state.id {
            for offset in 0..<step { own.append(arguments.ranges[index + offset]) }
        }
        guard own.count > 1 else { return }
        try run(command, Arguments(bytes: arguments.bytes, ranges: own.span), on: &state)
    }

    private static var looksForOthers: Int { 100 }

    /// A command whose data flows between keys: at once if all are ours, else with the other cores.
    private mutating func runTogether(
        _ command: CommandID, _ arguments: Arguments, _ profile: CommandProfile, on state: inout CoreState
    ) throws(Failure) {
        let indices = command.keyIndices(in: arguments)
        var owners: Set<CoreID> = []
        for index in indices { owners.insert(state.owner(of: arguments[index])) }
        if owners.count <= 1, state.coreCount == 1 || !command.readsUndeclaredKeys(arguments) {
            if (owners.first ?? CoreState.director) == state.id { try run(command, arguments, on: &state) }
            return
        }
        let call = call(command, arguments, on: state)
        var plan = self.plan.take() ?? Plan(call, version: .v2)
        var reply = ReplyWriter(version: .v2)
        var unread = EffectLog()
        while true {
            if !isAwaiting {
                let own = indices.filter { state.owner(of: arguments[$0]) == state.id }
                tables += 1
                job.give(plan.read(call, keys: own, on: &state.shard, effects: &unread), of: tables)
            }
            var found = job.take(of: tables)
            // The others are about to get there: cheaper than a turn of the loop.
            for _ in 0..<Self.looksForOthers where found == nil {
                sched_yield()
                found = job.take(of: tables)
            }
            isAwaiting = found == nil
            guard let images = found else { return self.plan = plan }
            guard let writes = plan.decide(call, images, reply: &reply) else { continue }
            try judge(reply.buffer.bytes, to: command, arguments, on: state)
            for write in writes where state.owner(of: arguments[write.keyIndex]) == state.id {
                guard MultiKey.apply(write, of: call, on: &state.shard, effects: &unread) else {
                    throw failure("no memory")
                }
            }
            return
        }
    }
}
