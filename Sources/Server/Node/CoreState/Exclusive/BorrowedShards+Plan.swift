import Commands
import Hooks
import Keyspace
import Wire

extension BorrowedShards {
    /// Runs the phases of a command whose data flows between keys, where a step would send messages. All shards of `split` are here.
    func run(
        _ call: borrowing Call, _ split: borrowing KeySplit, _ base: borrowing CoreBase, own: inout Shard,
        _ effects: inout EffectLog, reply: inout ReplyWriter
    ) {
        // Whoever repeats a write sees expired keys, so each one that it finds is removed, even during a pause.
        let removesExpired = effects.isOn && base.commands.profile(of: call.command).flags.contains(.write)
        func visit(_ core: CoreID, _ body: (inout Shard, inout EffectLog) -> Void) {
            func use(_ shard: inout Shard) {
                let keepsExpired = exchange(&shard.keepsExpired, with: shard.keepsExpired && !removesExpired)
                body(&shard, &effects)
                shard.keepsExpired = keepsExpired
                if effects.isOn { effects.noteRemovals(of: &shard, at: call.now) }
            }
            guard let loan = self[core] else { return use(&own) }
            use(&loan.shard)
            _ = loan.moveEvents(to: &own)
        }
        let place = reply.place()
        var plan = Plan(call, version: reply.version)
        var decided: [KeyWrite]?
        while decided == nil {
            var read: [[(index: Int, image: KeyImage)]] = []
            read.reserveCapacity(split.cores.count)
            for part in split.cores.indices {
                let (core, room) = (split.cores[part], reply.room)
                let keys =
                    split.keyIndices(of: part)
                    ?? call.keyIndices.filter { base.owner(of: call.arguments[$0]) == core }
                visit(core) {
                    read.append(plan.read(call, keys: keys, replyRoom: room, on: &$0, effects: &$1))
                }
            }
            decided = plan.decide(call, Plan.merge(read), reply: &reply)
        }
        let (writes, isVerbatim) = (decided ?? [], effects.isOn && call.isRecordedVerbatim)
        var (hasChanged, hasRoom) = (false, true)
        var unread = EffectLog()
        // What needs memory comes first, so that a full shard stops the command before anything is removed.
        for pass in 0..<2 {
            let frees = pass == 1
            for (count, write) in writes.enumerated() where write.frees == frees {
                visit(base.owner(of: call.arguments[write.keyIndex])) { shard, effects in
                    let changes = shard.changes
                    hasRoom =
                        isVerbatim
                        ? MultiKey.apply(write, of: call, on: &shard, effects: &unread)
                        : MultiKey.apply(write, of: call, on: &shard, effects: &effects)
                    guard shard.changes != changes else { return }
                    // The other half of a RENAME has been counted where it was stored.
                    if frees, call.command.isRename { shard.joinChanges() }
                    hasChanged = true
                }
                guard !hasRoom else { continue }
                for stored in writes[..<count] where call.command == .msetnx {
                    visit(base.owner(of: call.arguments[stored.keyIndex])) { shard, _ in
                        MultiKey.undo(stored, of: call, on: &shard)
                    }
                }
                reply.discard(from: place)
                return MultiKey.refuseForMemory(call, reply: &reply)
            }
        }
        if isVerbatim, hasChanged { effects.repeatCall(call) }
    }
}
