import Bounds
import Buffers
import Hooks
import MemoryBudget
import Reactor

/// What a core has last seen of the `FlightBudget`. Lives on one core.
struct FlightLooks {
    /// It has no room.
    var isShort = false
    /// It has none, and that is also for copies in replies, or for pinned values that have lost their keys.
    var isShortForCopies = false
    var isShortForPins = false
    /// Nothing follows the request at hand in its connection's input.
    var isAtLastRequest = false
    var nextResize = Instant.past
    var nextStallCheck = Instant.past
}

// What a connection counts in the `FlightBudget`, and how it asks for more.
extension Clients {
    /// Brings the budget up to date with a connection's buffers.
    @inline(never)
    mutating func countFlight(_ index: ConnectionIndex) {
        if connections[index].flags.contains(.hasRoom), connections[index].isBetweenUploads { useRoom(index) }
        let flags = connections[index].flags
        let isLarge =
            connections[index].inputBytes + connections[index].outputBytes >= FlightBudget.allowance
            && flags.isDisjoint(with: .unlimited) && flight.isOn
        // The reply of another core may be what the grant was for.
        let keepsGrant =
            flags.contains(anyOf: [.hasRoom, .awaitsRoom])
            || flags.contains(.holdsBudget) && !connections[index].order.isEmpty
        if isLarge || keepsGrant {
            connections[index].holdBudget()
            flight.count(
                connections[index].bufferBytes, replies: connections[index].copiedOutputBytes, of: index,
                keepsGrant: keepsGrant)
        } else if flags.contains(.holdsBudget) {
            connections[index].releaseBudget()
            flight.release(index)
        }
    }

    /// Has a connection in the middle of a large request wait for room, unless it has that.
    mutating func admitUpload(_ index: ConnectionIndex, _ base: inout CoreBase) {
        let flags = connections[index].flags
        guard flags.isDisjoint(with: [.neverWaitsForRoom, .refusing, .executing, .peerClosed, .awaitsRoom])
        else { return }
        let (known, received) = connections[index].upload
        guard known > FlightBudget.allowance, !flags.contains(.hasRoom) || !flight.covers(known, of: index)
        else { return }
        // Of a request with many arguments only a part is known.
        askForRoom(
            flags.contains(.hasRoom) ? max(known, 2 * received) : known + FlightBudget.allowance / 2, index,
            &base)
    }

    mutating func askForRoom(_ bytes: Int, _ index: ConnectionIndex, _ base: inout CoreBase) {
        guard !flight.ask(for: bytes, by: index, at: base.instant) else {
            return connections[index].getRoom()
        }
        connections[index].awaitRoom()
        base.statistics.counters.bufferWaits += 1
        noteSituation("a request waits for room to arrive in", if: connections[index].wait == nil)
    }

    /// The request or transaction that it has asked room for has run.
    @inline(never)
    mutating func useRoom(_ index: ConnectionIndex) {
        if connections[index].useRoom() { flight.cancelWait(of: index) }
    }

    mutating func leaveFlight(_ index: ConnectionIndex) {
        useRoom(index)
        flight.release(index)
    }

    /// Whether a client holds a part of the budget and does nothing to free it.
    func hasStalled(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Bool {
        let excused: Connection.Flags = [
            .neverWaitsForRoom, .resuming, .executing, .held, .awaitsSnapshot, .dropsOutput, .closing,
            .noEvict,
        ]
        return connections[index].flags.isDisjoint(with: excused)
            && !connections[index].waitsForNode
            && base.now.rawValue - connections[index].lastActiveAt > stallMillis(of: index)
    }

    /// A socket reports nothing until its reader has taken a third of the kernel's buffer, which can be more than 1 MiB. And between
    /// the commands of a transaction, a client may well be busy with something else.
    private func stallMillis(of index: ConnectionIndex) -> Int64 {
        guard flight.hasWaiters else { return Bound.fixed(60_000, .promised) }
        let isUploading = connections[index].isAmidRequest && !connections[index].flags.contains(.sending)
        return Bound.fixed(isUploading ? 2000 : 30_000, .promised)
    }

    func mayWaitForRoom(_ index: ConnectionIndex) -> Bool {
        flightLooks.isShort && connections[index].flags.isDisjoint(with: [.hasRoom, .neverWaitsForRoom])
    }
}

extension Connection.Flags {
    /// It is the node's own, or carries the requests of many clients, whose small ones would wait too.
    static var neverWaitsForRoom: Self { [.unlimited, .shared, .regionLink] }
}

extension Connection {
    /// Bytes of requests that are kept for it, here and on other cores.
    fileprivate var inputBytes: Int {
        queryBuffer.count + (memcached?.session.pendingBytes ?? 0) + (transaction?.usedBytes ?? 0)
            + order.requestBytes
    }

    /// Nothing is left that it could have asked room for. An EXEC need not pass through the query buffer.
    var isBetweenUploads: Bool { !flags.contains(.inTransaction) && !isAmidRequest }

    fileprivate var isAmidRequest: Bool { !queryBuffer.isEmpty || memcached?.session.pendingBytes ?? 0 > 0 }

    /// Of its incomplete request, with the transaction that it belongs to: how long that is at least, and how much has come.
    fileprivate var upload: (known: Int, received: Int) {
        if let client = memcached {
            let received = client.session.pendingBytes
            return (max(received, client.session.arrivingLength), received)
        }
        let received = queryBuffer.count + (flags.contains(.inTransaction) ? transaction?.usedBytes ?? 0 : 0)
        return (
            received + (queryBuffer.isEmpty ? 0 : parser.missingBytes(after: queryBuffer.count)), received
        )
    }
}
