import Backup
import ClusterAdmin
import Commands
import Durability
import Synchronization
import Wire

// What each command of the stream becomes on the target. That repeats a command as a replica does, unless it may have evicted
// or expired what the command builds on. Then the command checks that, and a key that fails the check is read from the source again.
extension ShardFollower {
    /// - Parameter end: the offset behind the command.
    func apply(_ arguments: Arguments, _ whole: RawSpan, endingAt end: Int) throws {
        switch RepeatedCommand(arguments) {
        // The flush itself comes as a write when it is due.
        case .write(.mcflush): break
        case .write(let command):
            writeCount += 1
            guard try concernsCopy(command, arguments) else { return otherDatabaseCount += 1 }
            if command != .del && command != .unlink && command != .hdel || awaitsDeletions {
                hasSeenWrite = true
            }
            if try !applyToDatabases(command, arguments) {
                try applyToKeys(command, arguments, whole, endingAt: end)
            }
        case .other(.select): streamDatabase = Int(arguments[1].text) ?? 0
        case .other(.replconf): if arguments.count > 1, arguments[1].spells("getack") { wantsAck = true }
        // Messages are no data, and the target has no readers yet who could see half of a transaction.
        case .other(.ping), .other(.multi), .other(.exec), .other(.publish), .other(.spublish),
            .withoutEffect:
            break
        case .notUnderstood where options.database != nil && streamDatabase != database:
            otherDatabaseCount += 1
        case .other, .notUnderstood:
            let kind = RepeatedCommand.unsupportedData(of: arguments[0])
            throw refusal(
                of: arguments,
                kind.map { "\($0) are not supported" } ?? "this version does not know it in that form")
        }
    }

    private func refusal(of arguments: Arguments, _ reason: String) -> ImportError {
        ImportError(
            "the source has run \(arguments[0].text.prefix(64).uppercased()), which cannot be imported: \(reason)"
        )
    }

    /// The databases that a write changes; nil for all.
    private func databases(changedBy command: CommandID, _ arguments: Arguments) -> [Int]? {
        func number(at index: Int) -> Int { Int(arguments[index].text) ?? 0 }
        switch command {
        case .function, .flushall, .trimslots: return nil
        case .swapdb: return [number(at: 1), number(at: 2)]
        case .move: return [streamDatabase, number(at: 2)]
        case .copy:
            let option = (3..<max(3, arguments.count - 1)).last { arguments[$0].spells("db") }
            return [option.map { number(at: $0 + 1) } ?? streamDatabase]
        default: return [streamDatabase]
        }
    }

    /// Whether a write changes the database that is copied. Throws if it fills another one that was not meant to be left out.
    private func concernsCopy(_ command: CommandID, _ arguments: Arguments) throws -> Bool {
        guard let changed = databases(changedBy: command, arguments) else { return true }
        guard options.database != nil || command == .flushdb || changed.allSatisfy({ $0 == database }) else {
            throw refusal(
                of: arguments,
                "it uses another database than 0; --database copies one database and leaves out the others")
        }
        return changed.contains(database)
    }

    /// False for a write that the target can repeat on its keys.
    private func applyToDatabases(_ command: CommandID, _ arguments: Arguments) throws -> Bool {
        if command == .function {
            context.hasFunctionChange.store(true, ordering: .relaxed)
        } else if command == .flushall || command == .flushdb {
            do { try purge() } catch let failure as LinkError {
                throw CopyAgain(reason: "the source was flushed, and \(failure)")
            }
        } else if command == .trimslots {
            throw CopyAgain(reason: "a shard of the source has dropped slots")
        } else if command == .swapdb {
            throw CopyAgain(reason: "the source has run SWAPDB")
        } else if command == .tagApply, let request = TagRequest(command, arguments) {
            try invalidate(request, arguments)
        } else if command == .move || streamDatabase != database {
            writer.doubts.insert(arguments[command == .copy ? 2 : 1].copied())
        } else {
            return false
        }
        return true
    }

    /// Any node of a cluster passes an invalidation on to the others.
    private func invalidate(_ request: TagRequest, _ arguments: Arguments) throws {
        guard writer.layout.isCoronet else { return awaitsDeletions = true }
        let words =
            [request.isByPrefix ? "TAG.INVALIDATEPREFIX" : "TAG.INVALIDATE"].map { Array($0.utf8) }
            + request.invalidation(arguments).names + (request.isSoft ? [Array("SOFT".utf8)] : [])
        try writer.withPipe(to: context.target.withLock { $0.shards[0].primary }) { pipe in
            pipe.output.array(words.count)
            for word in words { pipe.output.bulk(word.span.raw) }
            let address = pipe.address
            try pipe.exchange(1, idle) {
                if case .error = $0 { throw Pipe.failure($0.text, of: "TAG.INVALIDATE", on: address) }
            }
        }
        // A value that is ahead of the stream may have been written after the invalidation.
        writer.doubts.formUnion(aheadUntil.filter { $0.value > position?.offset ?? 0 }.keys)
    }

    private func applyToKeys(
        _ command: CommandID, _ arguments: Arguments, _ whole: RawSpan, endingAt end: Int
    ) throws {
        let keys = command.keyIndices(in: arguments)
        guard keys.count > 0 else { throw refusal(of: arguments, "it has no key") }
        if keys.count > 1, command == .del || command == .unlink || command == .mset {
            for key in keys { try applyPart(at: key, of: command, arguments, endingAt: end) }
            return
        }
        var (slot, isEachCurrent) = (-1, true)
        for key in keys {
            let own = Int(Slot.of(key: arguments[key]).rawValue)
            guard slot < 0 || own == slot || !writer.layout.isCluster else {
                throw refusal(
                    of: arguments,
                    "its keys, such as \(arguments[key].copied().shown), are in different hash slots; give them one {hash tag}"
                )
            }
            slot = own
            if !isCurrent(arguments[key], at: end) { isEachCurrent = false }
        }
        // The shard is importing that slot. It is copied when the shard owns it.
        guard isOwn[slot], isEachCurrent || keys.count > 1 else { return }
        let (written, read) = command.divide(keys, of: arguments)
        let time = StreamDeadline(of: command, arguments)
        guard isEachCurrent, time != .other, command != .restorePiece, !command.readsUndeclaredKeys(arguments)
        else {
            for key in written where aheadUntil[arguments[key].copied()] ?? -1 < end {
                writer.doubts.insert(arguments[key].copied())
            }
            return
        }
        // What a payload holds is seen only when it is unpacked.
        if command == .restore || command == .restoreAsking,
            !writer.isInImportMode || !DumpPayload.mayPassOn(arguments[3])
        {
            return try restore(arguments)
        }
        let (needed, fields) =
            writer.isInImportMode ? ([], []) : chooseChecks(command, arguments, written, read, time)
        let checks = !needed.isEmpty
        try writer.add(
            keys: written, reading: read, of: arguments, slot: slot,
            expecting: checks ? .existed(keys: needed.count, fields: fields.count) : .success
        ) { out in
            // A server evicts and expires between two commands, but not within a transaction.
            if checks {
                out.buffer.append("*1\r\n$5\r\nMULTI\r\n" as StaticString)
                out.array(1 + needed.count)
                // EXISTS also counts a hash whose fields have all expired, which a command for hashes then removes.
                out.bulk(CommandTable.spec(of: command).group == .hash ? "HLEN" : "EXISTS")
                for key in needed { out.bulk(arguments[key]) }
            }
            for field in fields {
                out.array(3)
                out.bulk("HEXISTS")
                out.bulk(arguments[1])
                out.bulk(arguments[field])
            }
            if command == .copy {
                // Its DB option has the source's number.
                let replaces = (3..<arguments.count).contains { arguments[$0].spells("replace") }
                out.array(replaces ? 4 : 3)
                for index in 0..<3 { out.bulk(arguments[index]) }
                if replaces { out.bulk("REPLACE") }
            } else {
                out.buffer.append(whole)
            }
            if checks { out.buffer.append("*1\r\n$4\r\nEXEC\r\n" as StaticString) }
        }
    }

    /// The places of the keys and hash fields that a write has to find on the target. Notes what later writes will have to check.
    private func chooseChecks(
        _ command: CommandID, _ arguments: Arguments, _ written: [Int], _ read: [Int],
        _ deadline: StreamDeadline
    ) -> (keys: [Int], fields: [Int]) {
        let needed = command.keysBuiltOn(written, read, of: arguments)
        let (named, buildsOnFields) = command.fields(of: arguments)
        // The target may get to the write only after its time-out, and its clock may be minutes ahead.
        let horizon = KeyExport.nowMillis + Int64(options.timeoutSeconds + 300) * 1000
        let fields = named.filter {
            buildsOnFields && expiring.mayLose(arguments[$0], of: arguments[1], by: horizon)
        }
        let checks = knowsOfEvictions || needed.contains { expiring.mayLose(arguments[$0], by: horizon) }
        if !checks, !needed.isEmpty, mayEvict {
            for key in written { uncheckedKeys.insert(arguments[key].copied()) }
        }
        if case .absolute(let place) = deadline, case let millis = Decimal.parse(arguments[place]) ?? 0 {
            for field in named { expiring.note(millis, of: arguments[1], field: arguments[field]) }
            for key in written where named.isEmpty { expiring.note(millis, of: arguments[key], field: nil) }
        }
        switch command {
        case .del, .unlink: expiring.forget(arguments[1])
        case .hdel: for field in 2..<arguments.count { expiring.forget(arguments[field], of: arguments[1]) }
        case .rename, .renamenx, .copy:
            expiring.copy(arguments[1], to: arguments[2])
            if command != .copy, !arguments[1].isEqual(to: arguments[2]) { expiring.forget(arguments[1]) }
        default: break
        }
        return checks ? (needed, fields) : ([], [])
    }

    /// RESTORE key ttl payload. A server passes it on with an absolute time.
    private func restore(_ arguments: Arguments) throws {
        let (key, time) = (arguments[1].copied(), Decimal.parse(arguments[2]) ?? 0)
        do {
            try withRepairs {
                try $0.add(key, payload: DumpPayload.withSum(arguments[3]), expiry: time == 0 ? nil : time)
            }
        } catch let error as BackupError {
            throw ImportError("the key \(key.shown) cannot be moved: \(error)")
        }
    }

    /// One key of an MSET, DEL or UNLINK.
    private func applyPart(at key: Int, of command: CommandID, _ arguments: Arguments, endingAt end: Int)
        throws
    {
        let slot = Int(Slot.of(key: arguments[key]).rawValue)
        guard isOwn[slot], isCurrent(arguments[key], at: end) else { return }
        expiring.forget(arguments[key])
        try writer.add(keys: CollectionOfOne(key), of: arguments, slot: slot) {
            $0.array(command == .mset ? 3 : 2)
            $0.bulk(command == .mset ? "SET" : "UNLINK")
            $0.bulk(arguments[key])
            if command == .mset { $0.bulk(arguments[key + 1]) }
        }
    }
}

extension CommandID {
    /// It takes from its first key, and changes that too.
    private var movesValues: Bool {
        switch self {
        case .lmove, .rpoplpush, .blmove, .brpoplpush, .smove, .rename, .renamenx: true
        default: false
        }
    }

    /// The places of the keys that a write changes, and of those that it only reads.
    fileprivate func divide(_ keys: some Sequence<Int>, of arguments: Arguments) -> (
        written: [Int], read: [Int]
    ) {
        let all = Array(keys)
        guard all.count > 1, !movesValues, case let grown = Array(grownKeyIndices(in: arguments)),
            !grown.isEmpty
        else { return (all, []) }
        return (grown, all.filter { !grown.contains($0) })
    }

    /// The keys whose earlier values decide the result.
    fileprivate func keysBuiltOn(_ written: [Int], _ read: [Int], of arguments: Arguments) -> [Int] {
        switch self {
        case .del, .unlink, .mset, .msetnx, .setnx, .restore, .restoreAsking: []
        case .set: (3..<arguments.count).contains { arguments[$0].spells("keepttl") } ? written : []
        case .rename, .renamenx: [written[0]]
        case .pfmerge: written + read
        default: read.isEmpty ? written : read
        }
    }

    /// The hash fields that a write counts on or gives a deadline, and whether their earlier values or TTLs decide the result.
    fileprivate func fields(of arguments: Arguments) -> (places: [Int], areBuiltOn: Bool) {
        if self == .hincrby || self == .hincrbyfloat { return ([2], true) }
        guard [.hpexpireat, .hpersist, .hgetex, .hsetex].contains(self),
            let mark = (2..<arguments.count - 1).first(where: { arguments[$0].spells("fields") })
        else { return ([], false) }
        let step = self == .hsetex ? 2 : 1
        let count = min(max(0, Int(arguments[mark + 1].text) ?? 0), arguments.count)
        let end = min(mark + 2 + step * count, arguments.count)
        let options = Array(2..<mark) + (end..<arguments.count)
        let areBuiltOn =
            self != .hsetex
            || options.contains { arguments[$0].spells("keepttl") || arguments[$0].spells("fxx") }
        return (Array(stride(from: mark + 2, to: end, by: step)), areBuiltOn)
    }
}
