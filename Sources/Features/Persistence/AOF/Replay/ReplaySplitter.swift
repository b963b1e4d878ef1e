import Bounds
import Commands
import Durability
import Glibc
import Hooks
import Keyspace
import Reactor
import ReplicationProtocol
import Wire

/// A key whose removal the replay skipped: a crash lost the record in which RENAME stored its value under the new name.
package struct KeptKey: Hashable, Sendable {
    package let database: DatabaseIndex
    package let name: [UInt8]
}

/// The one pass over the AOF's files: parses each record and finds the cores that it concerns. Used by one core at a time.
struct ReplaySplitter: ~Copyable, Sendable {
    typealias Failure = ReplayFailure

    private var fileIndex = 0
    /// What has been read of that file; nil before its first read.
    private var block: ReplayBlock?
    /// The next record in the block.
    private var place = 0
    private var needsBytes = true
    private var scanner = LogScanner(verifying: false)
    private var database = DatabaseIndex(rawValue: 0)
    /// The next record removes the source key of a RENAME whose other half (`#AFTER:`) was lost. Executing it would lose the value.
    private var isSkipping = false
    /// Keys whose removal was skipped. Later records, in any file, were written as if these keys did not exist (see `removeKept`).
    private(set) var kept: Set<KeptKey> = []
    /// The replication position that the annotations so far give.
    private(set) var positions = PositionReader()
    /// By core: the records that have not been queued yet.
    private var batches: [ReplayBatch] = []
    private var recordCount = 0
    /// Bytes of the records that some core counts when it has executed them.
    private var bytesQueued = 0
    /// By core: the argument indices of its keys in the record at hand. `owners` lists the cores that have any.
    private var keysByCore: [[Int]] = []
    private var owners: [Int] = []

    private static var blockBytes: Int { Bound.varied(1 << 20, atLeast: 64) }
    /// Records in the batches of one part, per core and in all.
    private static var recordsPerCore: Int { Bound.varied(1024, atLeast: 1) }
    private static var recordsMax: Int { Bound.varied(16384, atLeast: 1) }

    /// Reads a block or splits some of it. After a failure, the part holds the records before it.
    mutating func nextPart(of job: ReplayJob, on reader: CoreID)
        -> (part: LoadQueues<ReplayBatch>.Part, failure: Failure?)
    {
        var part = LoadQueues<ReplayBatch>.Part(isLast: fileIndex == job.files.count)
        guard !part.isLast else { return (part, nil) }
        guard let block, !needsBytes else {
            do throws(Failure) { try read(job.files[fileIndex], from: job.disk) } catch {
                part.isLast = true
                return (part, error)
            }
            return (part, nil)
        }
        batches = Array(repeating: ReplayBatch(block: block), count: job.coreCount)
        if keysByCore.isEmpty { keysByCore = Array(repeating: [], count: job.coreCount) }
        (recordCount, bytesQueued) = (0, 0)
        let start = place
        var failure: Failure?
        do throws(Failure) { try split(block.bytes, of: job) } catch { failure = error }
        job.note(place - start - bytesQueued, by: reader)
        (part.bytes, part.isLast) = (place - start, failure != nil)
        for (core, batch) in batches.enumerated() where !batch.records.isEmpty {
            part.batches.append((core, batch))
            part.bytes += batch.records.capacity * MemoryLayout<ReplayRecord>.stride
            part.bytes += batch.ranges.capacity * MemoryLayout<ArgumentRange>.stride
        }
        batches = []
        return (part, failure)
    }

    /// Reads a new block that starts with the previous block's incomplete record, or moves to the next file.
    private mutating func read(_ file: ReplayJob.File, from disk: any Disk) throws(Failure) {
        let start = block.map { $0.start + place } ?? file.start
        let held = block.map { $0.bytes.count - place } ?? 0
        guard start + held < file.end else {
            guard held == 0 else { throw failure("the records have changed since they were checked") }
            // A SELECT does not carry over: each file starts in database 0.
            (fileIndex, block, place) = (fileIndex + 1, nil, 0)
            (database, isSkipping) = (DatabaseIndex(rawValue: 0), false)
            scanner = LogScanner(verifying: false)
            return
        }
        // For a record larger than a block, each read doubles the buffer.
        let count = min(max(Self.blockBytes, held), file.end - start - held)
        var bytes = ByteBuffer(capacity: held + count)
        if let old = block.take() { Self.append(old.bytes, from: place, to: &bytes) }
        let got = bytes.append(upTo: count) { room in
            do throws(DiskError) { return try disk.read(file.path, from: start + held, into: &room) } catch {
                return Int(-error.errno)
            }
        }
        guard got > 0 else {
            throw Failure(
                text: "\(file.path) cannot be read: \(DiskError(errno: got == 0 ? EIO : Int32(-got)))")
        }
        block = ReplayBlock(bytes, path: file.path, start: start)
        (place, needsBytes) = (0, false)
    }

    private static func append(_ old: borrowing ByteBuffer, from offset: Int, to new: inout ByteBuffer) {
        new.append(old.bytes.from(offset))
    }

    private mutating func split(
        _ window: borrowing ByteBuffer, of job: ReplayJob
    ) throws(Failure) {
        let most = min(Self.recordsPerCore * job.coreCount, Self.recordsMax)
        var ranges: [ArgumentRange] = []
        while recordCount < most {
            ranges.removeAll(keepingCapacity: true)
            let rest = window.bytes.from(place)
            switch scanner.next(rest, appendingTo: &ranges) {
            case .incomplete: return needsBytes = true
            case .annotation(let length):
                if let other = LogAnnotation.after(in: rest.extracting(0..<length)) {
                    isSkipping = !job.holds(other, besides: job.files[fileIndex])
                }
                positions.note(annotation: rest.extracting(0..<length), at: (block?.start ?? 0) + place)
                place += length
            case .request(let length) where isSkipping && ranges.count > 1:
                let key = ranges[1]
                let name = rest.extracting(Int(key.offset)..<Int(key.offset + key.length)).copied()
                kept.insert(KeptKey(database: database, name: name))
                place += length
                isSkipping = false
            case .request(let length):
                isSkipping = false
                positions.noteRecord()
                try route(ranges, of: rest.extracting(0..<length), in: job)
                place += length
            case .broken, .wrongSum:
                throw failure("the records have changed since they were checked")
            }
        }
    }

    private func failure(_ reason: String) -> Failure {
        block?.failure(at: place, reason) ?? Failure(text: reason)
    }

    private mutating func route(
        _ ranges: [ArgumentRange], of bytes: RawSpan, in job: ReplayJob
    ) throws(Failure) {
        try route(Arguments(bytes: bytes, ranges: ranges.span), in: job)
    }

    private mutating func route(_ arguments: Arguments, in job: ReplayJob) throws(Failure) {
        let command: CommandID
        do throws(ForeignRecord) {
            guard let found = try ForeignRecord.command(of: arguments) else { return }
            command = found
        } catch {
            throw failure("\(error.reason); to start without the AOF, move its directory away")
        }
        let first = CoreID.first.index
        // The check has already excluded any incomplete transaction, so the commands of a transaction can run one by one.
        if command == .multi || command == .exec { return }
        if command == .function { return add(.changeFunctions, command, arguments, to: first) }
        if command == .mcflush { return add(.scheduleFlush, command, arguments, to: first) }
        if command == .select { return try select(arguments, of: job.databaseCount) }
        let profile = CommandTable.profile(of: command)
        if !kept.isEmpty { removeKept(command, arguments, in: job) }
        guard profile.flags.contains(.write) else { return add(.skip, command, arguments, to: first) }
        switch profile.route {
        case .connection: add(.skip, command, arguments, to: first)
        case .everyShard:
            if !kept.isEmpty { followKept(command, arguments) }
            addToAll(.run, command, arguments)
        case .firstKey:
            add(.run, command, arguments, to: job.owner(of: arguments[Int(profile.keys.first)]).index)
        case .eachKey, .multiKey:
            guard job.coreCount > 1 else { return add(.run, command, arguments, to: first) }
            routeKeys(command, arguments, profile, in: job)
        }
    }

    /// A command with several keys.
    private mutating func routeKeys(
        _ command: CommandID, _ arguments: Arguments, _ profile: CommandProfile, in job: ReplayJob
    ) {
        if command.readsUndeclaredKeys(arguments) {
            return addToAll(.runTogether(cores: UInt16(job.coreCount)), command, arguments)
        }
        for core in owners { keysByCore[core].removeAll(keepingCapacity: true) }
        owners.removeAll(keepingCapacity: true)
        for index in command.keyIndices(in: arguments) {
            let core = job.owner(of: arguments[index]).index
            if keysByCore[core].isEmpty { owners.append(core) }
            keysByCore[core].append(index)
        }
        let isIndependent = if case .eachKey = profile.route { true } else { false }
        // A key without its value makes the whole command an error.
        guard owners.count > 1, !isIndependent || profile.pairsUp(argumentCount: arguments.count) else {
            return add(.run, command, arguments, to: owners.first ?? CoreID.first.index)
        }
        for core in owners {
            let reports = core == owners[0]
            guard isIndependent else {
                add(.runTogether(cores: UInt16(owners.count)), command, arguments, to: core, reports: reports)
                continue
            }
            let start = batches[core].ranges.count
            batches[core].ranges.append(arguments.ranges[0])
            for key in keysByCore[core] {
                for index in key..<key + Int(profile.keys.step) {
                    batches[core].ranges.append(arguments.ranges[index])
                }
            }
            addRecord(.run, command, arguments, rangesFrom: start, to: core, reports: reports)
        }
    }

    private mutating func addToAll(
        _ action: ReplayRecord.Action, _ command: CommandID, _ arguments: Arguments
    ) {
        for core in batches.indices { add(action, command, arguments, to: core, reports: core == 0) }
    }

    /// Gives a core the record with all its arguments.
    private mutating func add(
        _ action: ReplayRecord.Action, _ command: CommandID, _ arguments: Arguments, to core: Int,
        reports: Bool = true
    ) {
        let start = batches[core].ranges.count
        for index in 0..<arguments.count { batches[core].ranges.append(arguments.ranges[index]) }
        addRecord(action, command, arguments, rangesFrom: start, to: core, reports: reports)
    }

    private mutating func addRecord(
        _ action: ReplayRecord.Action, _ command: CommandID, _ arguments: Arguments, rangesFrom start: Int,
        to core: Int, reports: Bool
    ) {
        let length = arguments.bytes.byteCount
        let record = ReplayRecord(
            bytes: place..<place + length, arguments: start..<batches[core].ranges.count, command: command,
            database: database, action: action, reports: reports)
        batches[core].records.append(record)
        recordCount += 1
        if reports { bytesQueued += length }
    }

    /// Performs a skipped removal before a later command uses the key, because that command originally ran without it.
    private mutating func removeKept(
        _ command: CommandID, _ arguments: Arguments, in job: ReplayJob
    ) {
        for index in command.keyIndices(in: arguments) {
            let key = arguments[index]
            guard kept.remove(KeptKey(database: database, name: key.copied())) != nil else { continue }
            let core = job.owner(of: key).index
            let start = batches[core].ranges.count
            batches[core].ranges.append(arguments.ranges[index])
            addRecord(.removeKey, command, arguments, rangesFrom: start, to: core, reports: false)
        }
    }

    /// Updates `kept` for FLUSHALL, FLUSHDB and SWAPDB.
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
}
