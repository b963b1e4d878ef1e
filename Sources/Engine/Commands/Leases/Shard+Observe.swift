import CacheTables
import Keyspace
import Wire

extension Shard {
    /// Before every command. Without leases, only sampled commands pay for more than the countdown.
    @inline(__always)
    mutating func observe(_ call: borrowing Call) {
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
        let keys = call.keyIndices
        guard !keys.isEmpty, !call.flags.contains(.replays), !isReplaying,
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
        case .leaseSet, .leaseRelease: return
        case .mcalter, .mcstore:
            if (try? ItemOperation(call))?.isRetrieval ?? true { return }
        default: break
        }
        for index in call.keyIndices where observation.leases.mayConcern(call.arguments[index]) {
            let name = LeaseName(hash: hash(call.arguments[index]).rawValue, database: call.database.number)
            let prefix = observation.leases.stampede.prefixes.index(of: call.arguments[index])
            observation.leases.noteWrite(
                of: name, prefix: prefix, Stampede.write(call), at: call.now.rawValue)
        }
    }
}
