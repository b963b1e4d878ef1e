import Hooks
import Reactor

/// A connection on its way to another core, with the bytes that it has just received. Owned by one core at a time.
final class MigratingConnection: @unchecked Sendable {
    var connection: Connection
    let descriptor: Int32
    let home: CoreID

    init(_ connection: consuming Connection, descriptor: Int32, home: CoreID) {
        self.connection = connection
        (self.descriptor, self.home) = (descriptor, home)
    }
}

extension Connection.Flags {
    /// What no state outside the connection goes with. Any other flag keeps it on its core.
    fileprivate static var portable: Self {
        [
            .open, .counted, .authenticated, .restricted, .unixSocket, .noEvict, .noTouch, .readOnly,
            .followsRedirects, .stepping,
            .sending, .hasStreak, .mayMigrate, .hadLargeReply,
        ]
    }
}

extension CoreState {
    /// A request of the connection runs best on `core`.
    @inline(__always)
    mutating func notePlace(_ index: ConnectionIndex, _ core: CoreID, isWrite: @autoclosure () -> Bool) {
        guard base.tuning.migratesConnections,
            clients.connections[index].flags.contains(.hasStreak) || core != base.id && isWrite()
        else { return }
        let (hasStreak, isDrawn) = placement.noteRequest(of: index.offset, to: core, isWrite: isWrite())
        clients.connections[index].followRequests(hasStreak: hasStreak, isDrawn: isDrawn)
    }

    /// Nil unless the connection should migrate and has nothing under way, except perhaps a send.
    fileprivate mutating func destination(of index: ConnectionIndex) -> CoreID? {
        let flags = clients.connections[index].flags
        guard flags.isSubset(of: .portable), clients.connections[index].order.isEmpty,
            clients.connections[index].queryBuffer.isEmpty,
            clients.connections[index].queuedBytes == 0, clients.connections[index].transaction == nil,
            base.conditions.isEmpty,
            !base.isStopping
        else { return nil }
        let core = placement.destination(of: index.offset, isEnabled: base.tuning.migratesConnections)
        if core == nil, placement.home(of: index.offset) == base.id {
            clients.connections[index].settleAtHome()
        }
        return core
    }
}

extension Core where Ring: ~Copyable {
    /// Sends a connection to another core, with the bytes of this event. False if it stays.
    @inline(never)
    mutating func migrate(at event: Event) -> Bool {
        let index = event.socket.index
        guard let core = state.destination(of: index), state.base.node.placement.beginMigration() else {
            return false
        }
        guard let descriptor = ring.release(event.socket) else {
            state.base.node.placement.endMigration()
            return false
        }
        // The ring has no send in flight, so its event comes later in this batch.
        if state.clients.connections[index].flags.contains(.sending) { state.sent(event.socket) }
        state.clients.bufferInput(ring.bytes(of: event.buffer, count: Int(event.count)), for: index)
        ring.recycle(event.buffer)
        var rest = Connection(socket: event.socket, id: 0, now: 0)
        swap(&rest.countedBytes, &state.clients.connections[index].countedBytes)
        let migrating = MigratingConnection(
            exchange(&state.clients.connections[index], with: rest), descriptor: descriptor,
            home: state.placement.home(of: index.offset))
        state.closed(event.socket)
        state.clients.connectionCount -= 1
        let usersVersion = state.base.tuning.access.users.version
        state.base.tell(core) { host in
            if host.base.tuning.access.users.version < usersVersion { host.adoptUsers() }
            host.arrival = migrating
        }
        return true
    }

    /// After the turn's events: until then, an index that is free in the ring may still have a connection.
    @inline(never)
    mutating func adoptArrival() {
        guard let arrival = state.arrival.take() else { return }
        let socket = ring.adopt(arrival.descriptor)
        let index = socket.index
        state.clients.connections.makePlace(index)
        swap(&state.clients.connections[index], &arrival.connection)
        state.clients.connections[index].socket = socket
        state.clients.connectionCount += 1
        state.base.statistics.counters.connectionsMigrated += 1
        state.placement.clientArrived(index.offset, home: arrival.home)
        state.base.node.placement.endMigration()
        // The other cores may have ended already.
        if state.base.isStopping { return state.requestClose(socket) }
        ring.startReceiving(socket)
        state.refreshUser(index, awaitsReply: false)
        state.clients.goOn(index)
    }
}
