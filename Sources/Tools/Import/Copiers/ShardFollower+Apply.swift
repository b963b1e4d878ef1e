import Backup
import ClusterAdmin
import Commands
import Synchronization
import Wire

// What each command of the stream becomes on the target.
//
// A replica keeps a key until its primary deletes it, but the target expires keys by its own clock. So a key may be gone there when a
// write comes that the source ran just before the deadline. That does no harm if the source expires the key too, since its deletion
// follows. Where the write gives the key a longer life, or moves its value to another key, the target is asked first whether it still has
// the key. If not, the key is read from the source again.
extension ShardFollower {
    /// - Parameter end: the offset behind the command.
    func apply(_ arguments: Arguments, _ whole: RawSpan, endingAt end: Int) throws {
        switch RepeatedCommand(arguments) {
        case .write(let command):
            writeCount += 1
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

    /// False for a write to keys of the database that is copied.
    private func applyToDatabases(_ command: CommandID, _ arguments: Arguments) throws -> Bool {
        let crossesDatabases =
            command == .move || command == .swapdb
            || command == .copy && (3..<arguments.count).contains { arguments[$0].spells("db") }
        if command == .function {
            context.hasFunctionChange.store(true, ordering: .relaxed)
        } else if command == .flushall || command == .flushdb && streamDatabase == database {
            do { try purge() } catch let failure as LinkError {
                throw CopyAgain(reason: "the source was flushed, and \(failure)")
            }
        } else if command == .trimslots {
            throw CopyAgain(reason: "a shard of the source has dropped slots")
        } else if command == .tagApply, let request = TagRequest(command, arguments) {
            try invalidate(request, arguments)
        } else if crossesDatabases || streamDatabase != database {
            guard options.database != nil || command == .flushdb else {
                throw refusal(
                    of: arguments,
                    "it uses another database than 0; --database copies one database and leaves out the others"
                )
            }
            if command == .swapdb { throw CopyAgain(reason: "the source has run SWAPDB") }
            if crossesDatabases {
                writer.doubts.insert(arguments[command == .copy ? 2 : 1].copied())
            } else {
                otherDatabaseCount += 1
            }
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
        // Only Coronet reads the TTLs of hash fields from Coronet's payloads.
        let isPayload =
            command == .restorePiece
            || (command == .restore || command == .restoreAsking) && !writer.layout.isCoronet
        guard isEachCurrent, keys.count == 1 || command.movesFromFirstKey, !isPayload else {
            for key in keys { writer.doubts.insert(arguments[key].copied()) }
            return
        }
        let isEvicting = context.isEvicting.load(ordering: .relaxed) && !command.replacesValue
        if command.setsDeadline && !hasPassed(command, arguments) || keys.count > 1 || isEvicting,
            let first = keys.first(where: { _ in true })
        {
            try writer.add(
                keys: keys, of: arguments, slot: slot, expecting: command.setsDeadline ? .deadline : .key
            ) {
                $0.array(2)
                $0.bulk("PEXPIRETIME")
                $0.bulk(arguments[first])
            }
        }
        let expectation: TargetWriter.Expectation =
            command == .hpexpireat || command == .hpersist ? .fields : .success
        try writer.add(keys: keys, of: arguments, slot: slot, expecting: expectation) {
            $0.buffer.append(whole)
        }
    }

    /// Whether a command sets a deadline that is over. It then deletes the key, whatever the target has.
    private func hasPassed(_ command: CommandID, _ arguments: Arguments) -> Bool {
        command == .pexpireat && arguments.count == 3
            && Int64(arguments[2].text).map { $0 < KeyExport.nowMillis - 1000 } == true
    }

    /// One key of an MSET, DEL or UNLINK.
    private func applyPart(at key: Int, of command: CommandID, _ arguments: Arguments, endingAt end: Int)
        throws
    {
        let slot = Int(Slot.of(key: arguments[key]).rawValue)
        guard isOwn[slot], isCurrent(arguments[key], at: end) else { return }
        try writer.add(keys: CollectionOfOne(key), of: arguments, slot: slot) {
            $0.array(command == .mset ? 3 : 2)
            $0.bulk(command == .mset ? "SET" : "UNLINK")
            $0.bulk(arguments[key])
            if command == .mset { $0.bulk(arguments[key + 1]) }
        }
    }
}

extension CommandID {
    /// It takes from its first key alone. Other commands with several keys are replaced by their results, which costs the source about as
    /// much as it has spent on them.
    fileprivate var movesFromFirstKey: Bool {
        switch self {
        case .lmove, .rpoplpush, .blmove, .brpoplpush, .smove, .rename, .renamenx, .copy: true
        default: false
        }
    }

    /// It changes the deadline of a key that exists.
    fileprivate var setsDeadline: Bool {
        switch self {
        case .pexpireat, .expireat, .pexpire, .expire, .persist, .getex: true
        default: false
        }
    }

    fileprivate var replacesValue: Bool {
        self == .set || self == .del || self == .unlink || self == .mset || self == .restore
    }
}
