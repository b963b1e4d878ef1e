import Commands
import Wire

// `LEASE.GET ... WAIT` would block a shared connection. It is first sent there without waiting, and only if the key is busy
// again over a connection that the client has to itself.
extension Router {
    func postponeLeaseWait(of request: Request, _ arguments: Arguments) {
        request.state.prefersReplica = false
        guard LeaseRequest(arguments)?.waitMillis ?? 0 > 0 else { return }
        request.details.leaseWait = request.command.array
        request.command.removeAll()
        request.command.append(words: arguments.words + [Array("WAIT".utf8), Array("0".utf8)])
    }

    /// Takes the request over if it has to wait.
    func beginLeaseWait(of request: Request, after reply: RawSpan) -> Bool {
        let busy = Array("*3\r\n$4\r\nbusy\r\n".utf8)
        guard let command = request.details.leaseWait, reply.byteCount > busy.count,
            reply.extracting(0..<busy.count).isEqual(to: busy.span.raw)
        else { return false }
        request.details.leaseWait = nil
        request.command.removeAll()
        request.command.append(command)
        request.state.mayBlock = true
        dispatch(request)
        return true
    }
}
