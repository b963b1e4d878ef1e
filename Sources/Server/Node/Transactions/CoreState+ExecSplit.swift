import BasicContainers
import Commands
import Hooks
import Service
import Wire

// MGET, EXISTS, DEL, MSET and their like inside EXEC. The transaction holds all its keys, so each core's share of such a
// command is an ordinary request. The next command follows at once instead of after a round trip between the cores.
extension CoreState {
    /// Unused address space that every shard must have for MSET to be split: far more than other clients can fill while one
    /// transaction runs.
    private static var spareBytesMin: Int { 8 << 30 }

    /// Whether no core's share of the command depends on another's. That of MSET does where a shard may be full.
    func maySplit(_ index: Int, _ call: borrowing Call, _ profile: CommandProfile) -> Bool {
        // Splitting copies the request once more, and for a large one a round trip does not matter.
        guard call.arguments.bytes.byteCount < ByteBuffer.mappedMin else { return false }
        // A share does not say whose it is, which NOLOOP has to know.
        if tracker(of: index)?.options.skipsOwnWrites == true { return false }
        switch profile.route {
        case .eachKey where profile.flags.contains(.denyOOM):
            guard let transaction = connections[index].transaction, let growth = transaction.growthBytesMax,
                let parts = transaction.call?.parts
            else { return false }
            return parts.allSatisfy { $0.untouchedBytes >= Self.spareBytesMin + growth }
        case .eachKey: return true
        default: return false
        }
    }

    /// Sends the other cores their shares, and executes this core's now, ahead of the transaction's next command.
    mutating func split(_ index: Int, _ call: borrowing Call, _ profile: CommandProfile) -> Progress {
        guard mayAwaitMore(index) else { return stopUntilAnswered(index) }
        let (account, version) = (replyAccount(index), connections[index].reply.version)
        splitKeys(of: call, profile)
        let gathering = openGathering(slot: index, call, profile, account)
        let (parts, step) = (ordering.split, Int(profile.keys.step))
        let millis = Int32(truncatingIfNeeded: call.now.rawValue)
        defer { ordering.split.trim() }
        for (number, core) in parts.cores.enumerated() {
            guard let keys = parts.keyIndices(of: number) else {
                preconditionFailure("a command is split by keys that it does not have")
            }
            let asker = Asker.gathering(id: gathering, millis: millis, began: .max, part: UInt16(number))
            let hash = shard.hash(call.arguments[keys[keys.startIndex]])
            if core == id {
                let batch = outbox.emptyBatch()
                batch.body.append(
                    call, keyIndices: keys, step: step, hash: hash, from: asker, version: version)
                batch.body.charge(to: account)
                serveAll(&batch.body, of: id)
                batch.body.charge(at: 0)?.release()
                deliverAll(batch.body)
                outbox.recycle(batch)
            } else {
                outbox.request(
                    call, keyIndices: keys, step: step, hash: hash, of: asker, version: version,
                    from: core)
                outbox.chargeLast(from: core, to: account)
                statistics.counters.hops += 1
            }
        }
        return .goOn
    }
}
