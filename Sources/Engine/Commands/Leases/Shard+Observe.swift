import CacheTables
import Keyspace
import Wire

extension Shard {
    /// Before every command. Without leases, only sampled commands pay for more than the countdown.
    @inline(__always)
    mutating func observe(_ call: borrowing Call) {
        #if DEBUG
            showWitness(call)
        #endif
        observation.countdown &-= 1
        if observation.countdown <= 0 { examine(call) }
    }

    @inline(never)
    private mutating func examine(_ call: borrowing Call) {
        observation.sampleDistance -= 1
        if observation.sampleDistance <= 0 { sample(call) }
        if observation.notesTypes { noteTypes(call) }
        if !observation.leases.watchesWrites, !observation.notesTypes {
            observation.countdown = observation.sampleDistance
            observation.sampleDistance = 0
        } else {
            observation.countdown = 1
            if isWrite(call) { voidLeases(call) }
        }
    }

    private mutating func noteTypes(_ call: borrowing Call) {
        observation.formerKinds = [:]
        guard isWrite(call) else { return }
        for index in call.keyIndices { noteType(of: call.arguments[index], in: call.database, at: call.now) }
    }

    private func isWrite(_ call: borrowing Call) -> Bool {
        CommandTable.profile(of: call.command).flags.contains(.write)
    }

    private mutating func sample(_ call: borrowing Call) {
        observation.sampleDistance = observation.sketch?.nextDistance() ?? .max
        guard !call.flags.contains(.replays), !isReplaying, case let keys = call.keyIndices, !keys.isEmpty,
            let position = observation.sketch?.draw(below: keys.count)
        else { return }
        let key = call.arguments[keys[position]]
        let (hash, isWrite) = (hash(key).rawValue, isWrite(call))
        observation.sketch?.note(
            key, hash: hash, database: call.database.number, isWrite: isWrite, keyCount: keys.count)
    }

    /// A write voids the lease even if it changes nothing: DEL or `SET XX` of a missing key says that the database has changed.
    private mutating func voidLeases(_ call: borrowing Call) {
        switch call.command {
        case .leaseSet, .leaseExtend, .leaseRelease: return
        case .mcalter, .mcstore:
            if (try? ItemOperation(call))?.isRetrieval ?? true { return }
        default: break
        }
        for index in call.keyIndices where observation.leases.mayConcern(call.arguments[index]) {
            let key = call.arguments[index]
            let name = LeaseName(hash: hash(key).rawValue, database: call.database.number)
            // Clients follow an MSET with EXPIRE, which says nothing against the rows of other loaders.
            if call.command == .expire || call.command == .pexpire, (try? call.integer(at: 2)) ?? 0 > 0 {
                observation.leases.void(name)
            } else {
                noteWrite(of: key, name, by: call)
            }
        }
    }

    private mutating func noteWrite(of key: RawSpan, _ name: LeaseName, by call: borrowing Call) {
        let prefix = observation.leases.stampede.prefixes.index(of: key)
        // Only the store shows that an invalidation concerned the key. It then counts as a DEL just before the store.
        if mayStoreInvalidatedLoad(call, name) {
            observation.leases.noteWrite(of: name, prefix: prefix, .other, at: call.now.rawValue)
        }
        observation.leases.noteWrite(of: name, prefix: prefix, Stampede.write(call), at: call.now.rawValue)
    }

    /// Whether the call stores a tag that was invalidated while a plain reader was loading the key.
    private func mayStoreInvalidatedLoad(_ call: borrowing Call, _ name: LeaseName) -> Bool {
        guard call.command == .tagSet,
            let token = observation.leases.oldestPlainToken(of: name, at: call.now.rawValue),
            let tags = try? Tags.list(ofSet: call)
        else { return false }
        return isFenced(token, storing: tags, in: call.database)
    }

    // The parts of a command on several cores do not pass `observe`, and their keyspace events would count as invalidations.

    /// Before this shard's pairs of an MSET are stored.
    mutating func observePairs(_ call: borrowing Call) {
        if observation.leases.watchesWrites { voidLeases(call) }
    }

    /// One key has been stored. If the command has passed `observe`, its lease is gone already.
    mutating func observeStore(
        of key: RawSpan, _ hash: KeyHash, in database: DatabaseIndex, by call: borrowing Call
    ) {
        let name = LeaseName(hash: hash.rawValue, database: database.number)
        guard observation.isActive, observation.leases.lease(on: name, at: call.now.rawValue) != nil else {
            return
        }
        noteWrite(of: key, name, by: call)
    }
}
