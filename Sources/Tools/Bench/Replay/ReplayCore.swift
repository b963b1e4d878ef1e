import Reactor
import Synchronization
import Wire

/// The loop of a replay: a ring, and the state that decides what goes through it. It lives on its own thread.
struct ReplayCore<Ring: RingDriver & ~Copyable>: ~Copyable {
    private var ring: Ring
    private var replay: Replay
    private var events = EventBatch()
    /// By socket slot, until the ring has reported it closed: till then it may read the bytes of a send.
    private var connections: [ReplayConnection?] = []

    init(ring: consuming Ring, replay: consuming Replay) {
        self.ring = ring
        self.replay = replay
    }

    mutating func run() throws(OptionError) -> Tally {
        let usage = ThreadUsage.now()
        replay.board.cores[0].stage.store(.running, ordering: .relaxed)
        replay.now = ring.now()
        while true {
            replay.advance()
            if replay.isDone { break }
            carryOut()
            if replay.isDone { break }
            ring.turn(until: replay.deadline, into: &events)
            replay.now = ring.now()
            for index in 0..<events.count { take(events[index]) }
        }
        if let failure = replay.failure { throw failure }
        var tally = replay.tally
        let end = ThreadUsage.now()
        (tally.userSeconds, tally.systemSeconds) = (end.user - usage.user, end.system - usage.system)
        tally.replay = replay.report
        return tally
    }

    private mutating func carryOut() {
        for connection in exchange(&replay.toClose, with: []) where connection.socket != .none {
            ring.close(connection.socket)
        }
        for connection in exchange(&replay.toEnd, with: [])
        where connection.state == .open && connection.sending.isEmpty && connection.output.isEmpty {
            ring.endSending(connection.socket)
        }
        for connection in exchange(&replay.toConnect, with: []) where connection.state != .closed {
            var address = replay.endpoints[connection.endpoint].address
            address.security = replay.options.security
            do throws(RemoteAddress.Failure) {
                connection.socket = try ring.connect(to: address)
                let slot = Int(connection.socket.slot)
                while connections.count <= slot { connections.append(nil) }
                connections[slot] = connection
            } catch {
                replay.lose(connection, error.description)
            }
        }
        for index in replay.toSend.indices {
            let connection = replay.toSend[index]
            connection.isListedToSend = false
            send(on: connection)
        }
        replay.toSend.removeAll(keepingCapacity: true)
    }

    private mutating func send(on connection: ReplayConnection) {
        guard connection.state == .open, connection.sending.isEmpty, !connection.output.isEmpty else {
            return
        }
        swap(&connection.sending, &connection.output)
        // Unsafe: nothing writes to these bytes or frees them before `.sent` or `.closed`.
        unsafe ring.send(connection.socket, connection.sending.unsafeBytes, isAwaited: false)
    }

    private mutating func take(_ event: Event) {
        guard event.kind != .woken, let connection = connections[Int(event.socket.slot)] else { return }
        switch event.kind {
        case .received:
            replay.receive(ring.bytes(of: event.buffer, count: Int(event.count)), on: connection)
            ring.recycle(event.buffer)
        case .sent:
            let isSmall = connection.sending.capacity <= ReplayConnection.keptBytesMax
            connection.sending.removeAll(keepingCapacity: isSmall)
            send(on: connection)
        case .connected where connection.state == .connecting:
            connection.state = .open
            ring.startReceiving(event.socket)
            send(on: connection)
        case .connectFailed: replay.lose(connection, "cannot connect: \(errorName(event.count))")
        case .peerClosed: replay.lose(connection, "closed by the server")
        case .receiveFailed, .sendFailed: replay.lose(connection, errorName(event.count))
        case .closed: connections[Int(event.socket.slot)] = nil
        default: break
        }
    }
}
