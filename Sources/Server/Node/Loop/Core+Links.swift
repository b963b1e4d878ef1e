import Bounds
import Buffers
import Hooks
import Links
import Reactor
import Wire

extension Core where Ring: ~Copyable {
    /// Handles an event if it is a link's, and says whether it was.
    @inline(never)
    mutating func takeLinkEvent(_ event: Event) -> Bool {
        let slot = Int(event.socket.slot)
        guard let link = state.links.bySlot[slot], link.socket == event.socket else { return false }
        switch event.kind {
        case .connected:
            guard link.state == .connecting else { break }
            (link.state, link.descriptor) = (.open, ring.descriptor(of: event.socket))
            state.links.queue(link)
        case .received:
            if !link.isClosed { link.input.append(ring.bytes(of: event.buffer, count: Int(event.count))) }
            link.receivedBytes += Int(event.count)
            ring.recycle(event.buffer)
            if event.count >= BulkInput.bytesMin, !link.isClosed { receiveMore(on: link, event.socket) }
        case .sent:
            link.inFlight.removeAll(
                keepingCapacity: link.inFlight.capacity <= Bound.varied(64 << 10, atLeast: 1))
            if !link.output.isEmpty { state.links.queue(link) }
        case .sentPart: break
        case .peerClosed: state.links.close(link, reason: "connection closed by the peer")
        case .connectFailed, .receiveFailed, .sendFailed:
            state.links.close(link, reason: errorName(event.count))
        case .closed:
            state.links.bySlot[slot] = nil
            link.descriptor = -1
        // Files and listeners are numbered apart from sockets.
        default: return false
        }
        state.links.noteEvent(on: link)
        return true
    }

    /// Bulk input comes in bounded pieces, so that its reader can pause the link in time.
    private mutating func receiveMore(on link: Link, _ socket: SocketID) {
        for _ in 0..<BulkInput.turnBytesMax / BulkInput.receiveBytesMax {
            let count = link.input.receive(upTo: BulkInput.receiveBytesMax, from: socket, &ring)
            guard count >= 0 else { return state.links.close(link, reason: errorName(Int32(-count))) }
            link.receivedBytes += count
            if count < BulkInput.receiveBytesMax { return }
        }
    }

    /// Has the ring connect, send and close as the links' owners have asked in this turn.
    mutating func flushLinks() {
        while let link = state.links.queued.popLast() {
            link.isQueued = false
            guard let socket = link.socket else {
                dial(link)
                continue
            }
            switch link.state {
            case .connecting: break
            case .open: transfer(link, socket)
            case .closed where link.keepsSocket: break
            case .closed:
                if !link.isClosing { ring.close(socket) }
                link.isClosing = true
            }
        }
    }

    private mutating func dial(_ link: Link) {
        guard link.state == .connecting, let address = link.address else { return }
        do throws(RemoteAddress.Failure) {
            state.links.register(link, as: try ring.connect(to: address))
        } catch {
            state.links.close(link, reason: error.reason)
        }
    }

    private mutating func transfer(_ link: Link, _ socket: SocketID) {
        if link.wantsInput != link.isReceiving {
            link.isReceiving = link.wantsInput
            if link.isReceiving { ring.startReceiving(socket) } else { ring.pauseReceiving(socket) }
        }
        guard link.inFlight.isEmpty, !link.output.isEmpty else { return }
        swap(&link.inFlight, &link.output)
        // `bySlot` keeps the link until `.closed`, and the buffer is not touched before `.sent`.
        unsafe ring.send(socket, link.inFlight.unsafeBytes, isAwaited: false)
    }
}
