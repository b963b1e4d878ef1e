import Commands
import Hooks
import Keyspace
import Memcached
import Node
import Synchronization
import Wire

extension CoreState {
    /// MCFLUSH exptime
    mutating func scheduleFlush(_ index: ConnectionIndex, _ call: borrowing Call) {
        guard let exptime = Decimal.parse(call.arguments[1]), exptime >= 0 else {
            return clients.connections[index].reply.error(
                "ERR value is not an integer or out of range" as StaticString)
        }
        guard !base.node.renames.hidden.contains(.flushdb) else {
            return clients.connections[index].reply.error(
                "ERR FLUSHDB is disabled or renamed" as StaticString)
        }
        base.node.flushDueMillis.store(
            MemcachedProtocol.deadline(of: exptime, now: base.now.rawValue) ?? 0, ordering: .relaxed)
        clients.connections[index].reply.ok()
    }

    /// Once a second: runs the scheduled flush as a FLUSHDB without a client. It waits while writes are paused or
    /// refused, and is dropped if the node has become a read-only replica or its region passive.
    mutating func flushIfDue() {
        let due = base.node.flushDueMillis.load(ordering: .relaxed)
        let isDropped = base.conditions.contains(.readOnlyReplica) || regions.writeRefusal != nil
        guard due != 0, due <= base.now.rawValue, !base.isStopping,
            case .admitted = admit(demand(isDropped ? .unrefused : .write, pausesAs: .write)),
            base.node.flushDueMillis.compareExchange(expected: due, desired: 0, ordering: .relaxed).exchanged,
            !isDropped
        else { return }
        let request = RequestCopy(bytes: Array("FLUSHDB".utf8), ranges: [ArgumentRange(offset: 0, length: 7)])
        let call = Call(
            .flushdb, request.arguments, hash: .none, database: DatabaseIndex(number: 0), now: base.now)
        launch(
            makeStep(dividing: call, base.commands.profile(of: .flushdb), for: (.none, 0, .v2), account: nil))
    }
}
