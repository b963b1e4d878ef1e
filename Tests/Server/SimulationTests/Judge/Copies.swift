import Durability
import Keyspace
import Wire

@testable import Configuration
@testable import Node
@testable import Reactor
@testable import SimulatedIO

/// Judges whether a copy of the data is a state of the history: it has a prefix of each key's versions, all or nothing of a request,
/// and under strict order a prefix of each connection's writes.
struct CopyJudge {
    private let reference: Reference
    private let name: String
    private var states: [Place: KeyState] = [:]
    /// The earliest version that each key can have.
    private var earliest: [Place: Int] = [:]
    /// A snapshot leaves out the keys whose deadlines have passed.
    private var mayLackExpired: Set<Place>
    private let wallMillisMax: Int64
    /// The commands that the copy has taken last, for a finding.
    private var block: [[[UInt8]]] = []

    init(_ name: String, of reference: Reference, wallMillisMax: Int64) {
        (self.name, self.reference, self.wallMillisMax) = (name, reference, wallMillisMax)
        mayLackExpired = Set(reference.places)
    }

    /// The copy has come to hold these states, all at once.
    /// - Parameter included: requests whose writes it must have by now.
    mutating func take(_ new: [Place: KeyState], including included: [Request] = []) throws(Finding) {
        for (place, state) in new where states.updateValue(state, forKey: place) != nil && state != .absent {
            mayLackExpired.remove(place)
        }
        var open = reference.places.filter { new[$0] != nil }.map {
            (place: $0, version: 0, cause: Request?.none)
        }
        for request in included { open += request.versions.map { ($0.place, $0.version, request) } }
        while let (place, wanted, cause) = open.popLast() {
            let (versions, known) = (reference.versions[place] ?? [], earliest[place] ?? 0)
            guard let found = versions[max(wanted, known)...].firstIndex(where: { matches($0, place) }) else {
                let key = reference.space.keys[place.key].name.summary
                let needed = versions[max(wanted, known)]
                throw Finding(
                    .copy,
                    "\(name) has \(states[place] ?? .absent) in \(key) of database \(place.database), where it needs \(needed.state) "
                        + "or a later state. That was written by \((needed.request ?? cause).map { "\($0)" } ?? "nobody")"
                        + (included.isEmpty ? "" : ". Its client has its reply")
                        + block.suffix(8).map { "\n  after " + $0.map(\.summary).joined(separator: " ") }
                        .joined())
            }
            earliest[place] = found
            for version in versions[(known + 1)..<(found + 1)] where !version.isExpiry {
                for sibling in version.request?.versions ?? [] where sibling.place != place {
                    open.append((sibling.place, sibling.version, version.request))
                }
                let earlier = version.request.flatMap { reference.earlierWrites[ObjectIdentifier($0)] }
                open += (earlier?.versions ?? []).map { ($0.place, $0.version, earlier) }
            }
        }
    }

    private func matches(_ version: Reference.Version, _ place: Place) -> Bool {
        let state = states[place] ?? .absent
        let storedAt = version.request?.operations.lazy.compactMap(\.time).first?.now.rawValue ?? 0
        // A command that fails need not look at all of its keys, and so leaves those that have expired.
        if version.state == .absent, (0..<storedAt).contains(state.deadline) { return true }
        guard state == .absent, version.state.deadline >= 0 else { return state == version.state }
        // A key that is stored with a deadline in the past is recorded as removed.
        return version.state.deadline <= (mayLackExpired.contains(place) ? wallMillisMax : storedAt)
    }

    /// The copy has to hold the end of the history.
    mutating func requireEnd() throws(Finding) {
        for place in reference.places { earliest[place] = (reference.versions[place]?.count ?? 1) - 1 }
        try take(states)
    }

    mutating func take(_ machine: Machine) throws(Finding) {
        var all: [Place: KeyState] = [:]
        for place in reference.places {
            let key = reference.space.keys[place.key]
            all[place] = machine.cpus[machine.owner(of: key.name)].core.state.own.shard.state(
                of: key, in: place.database)
        }
        try take(all)
    }

    /// Loads a snapshot, and replays the increments block by block.
    /// - Parameter acknowledged: writes, and how much of the only increment was written when their replies came.
    mutating func take(_ files: DataFiles, acknowledged: [(request: Request, bytes: Int)] = [])
        throws(Finding)
    {
        var acknowledged = acknowledged[...]
        var shard = Machine.makeShard()
        do throws(RDBReader.Failure) {
            if let snapshot = files.snapshot { try Self.load(snapshot, into: &shard) }
        } catch {
            throw Finding(.copy, "\(name) cannot be loaded: \(error)")
        }
        shard.isReplaying = true
        try take(reference.places, of: &shard)
        var (database, isInTransaction, words) = (0, false, Set<[UInt8]>())
        var isForAll = false
        for (command, end) in files.increments.flatMap(Self.commands) {
            let due = acknowledged.prefix { $0.bytes < end }
            acknowledged.removeFirst(due.count)
            try take([:], including: due.map(\.request))
            block.append(command)
            let commandName = String(decoding: command[0], as: UTF8.self).lowercased()
            switch commandName {
            case "select": database = Int(String(decoding: command[1], as: UTF8.self)) ?? 0
            case "multi", "exec": isInTransaction = commandName == "multi"
            default:
                let reply = shard.run(command, in: database, flags: .replays)
                guard reply.errorCode == nil else {
                    throw Finding(
                        .copy, "\(name) has `\(command.map(\.summary))`, which answers \(reply.summary)")
                }
                words.formUnion(command.dropFirst().filter { $0.count < 20 })
                isForAll = isForAll || ["flushall", "flushdb", "swapdb", "command"].contains(commandName)
            }
            guard !isInTransaction else { continue }
            try take(
                reference.places.filter { isForAll || words.contains(reference.space.keys[$0.key].name) },
                of: &shard)
            (words, isForAll) = ([], false)
        }
        try take([:], including: acknowledged.map(\.request))
    }

    private mutating func take(_ places: [Place], of shard: inout Shard) throws(Finding) {
        var new: [Place: KeyState] = [:]
        for place in places {
            new[place] = shard.state(of: reference.space.keys[place.key], in: place.database)
        }
        try take(new)
    }

    private static func load(_ file: [UInt8], into shard: inout Shard) throws(RDBReader.Failure) {
        var loader = RDBLoader(fileSize: file.count, coreCount: 1, databaseCount: 16)
        var store = RDBEntryStore(fileSize: file.count, coreCount: 1)
        while true {
            switch try loader.step(1000, with: &store, into: &shard, at: UnixMillis(rawValue: 1)) {
            case .busy: continue
            case .needsBytes:
                let bytes = Array(file[loader.wanted])
                loader.take(bytes.span.raw)
            case .done: return
            }
        }
    }

    /// The whole commands at the start of an increment, and where each ends.
    fileprivate static func commands(in file: [UInt8]) -> [(words: [[UInt8]], end: Int)] {
        var (commands, start) = ([(words: [[UInt8]], end: Int)](), 0)
        while start < file.count {
            if file[start] == UInt8(ascii: "#"), let end = file[start...].firstIndex(of: 10) {
                start = end + 1
                continue
            }
            var parser = ReplyParser()
            guard case .reply(_, let length) = parser.next(file.span.raw.from(start)),
                let words = (try? Reply(file.span.raw.extracting(start..<start + length)))?.elements
            else { break }
            start += length
            commands.append(
                (
                    words.map { word -> [UInt8] in if case .bulk(let bytes) = word { bytes } else { [] } },
                    start
                ))
        }
        return commands
    }
}

/// A snapshot or an AOF as it was on the disk at some time.
struct DataFiles {
    var snapshot: [UInt8]?
    var increments: [[UInt8]] = []

    static func snapshot(on disk: SimulatedDisk) -> DataFiles? {
        (try? disk.read("\(workingFolder())/dump.rdb", from: 0, count: .max)).map { DataFiles(snapshot: $0) }
    }

    /// Where the whole commands end that have been written to the first increment, if one is known to end at `known`. Zeros follow.
    static func writtenBytes(on disk: SimulatedDisk, atLeast known: Int) -> Int {
        let path = "\(workingFolder())/appendonlydir/appendonly.aof.1.incr.aof"
        var (end, count) = (known, 1024)
        while let piece = try? disk.read(path, from: end, count: count), piece.first ?? 0 != 0 {
            if let last = CopyJudge.commands(in: piece).last {
                end += last.end
            } else if piece.count == count, count < 1 << 26 {
                count *= 4
            } else {
                break
            }
        }
        return end
    }

    /// Nil while there is no manifest.
    static func aof(on disk: SimulatedDisk) throws -> DataFiles? {
        let folder = "\(workingFolder())/appendonlydir"
        guard let manifest = try? disk.read("\(folder)/appendonly.aof.manifest", from: 0, count: .max) else {
            return nil
        }
        var files = DataFiles()
        for line in String(decoding: manifest, as: UTF8.self).split(separator: "\n")
        where line.hasPrefix("file ") {
            let words = line.split(separator: " ")
            guard words[5] != "h" else { continue }
            let bytes = try disk.read("\(folder)/\(words[1])", from: 0, count: .max)
            if words[1].hasSuffix(".rdb") { files.snapshot = bytes } else { files.increments.append(bytes) }
        }
        return files
    }
}
