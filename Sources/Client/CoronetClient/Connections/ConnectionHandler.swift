import NIOCore

/// The part of a connection that lives on its event loop: it writes requests, matches replies to them and watches deadlines.
final class ConnectionHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private enum Phase { case connecting, ready, closed }

    private static let asking = Request("ASKING").bytes
    private static let heartbeatInterval = TimeAmount.seconds(1)
    /// Deadlines are checked at most this often, since a check looks at every exchange.
    private static let checkInterval = TimeAmount.milliseconds(5)

    /// An event loop does not poll its sockets while new tasks keep arriving, so under overload it would write and never
    /// read. After this many writes without a read, the inbox waits for the next read, or for `holdTime`.
    private static let writesPerReadMax = 16
    private static let holdTime = TimeAmount.milliseconds(10)

    private let connection: Connection
    private let handshake: Request
    private let events: Connection.Events
    private var phase = Phase.connecting
    private var channel: (any Channel)?
    private var parser: ReplyParser
    /// Held back until the handshake has succeeded, so that nothing runs as the wrong user or in the wrong database.
    private var unsent: [Exchange] = []
    /// In the order of their replies. One that has timed out stays, to take its late reply.
    private var sent = CircularBuffer<Exchange>()
    /// The replies so far to the handshake, or to a request of several commands.
    private var partial: [Reply] = []
    private var scripts = ScriptCalls()
    /// `ScriptCalls.question`, once it has been sent. Scripts wait in `unsent` for its answer.
    private var question: Exchange?
    /// Answered by the bytes that are being read.
    private var answered: [(Exchange, Reply)] = []
    /// When the server last sent something, or began to owe a reply.
    private var lastHeard = NIODeadline.now()
    private var writesSinceRead = 0
    private var isHolding = false
    private var timer: (task: Scheduled<Void>, time: NIODeadline)?

    init(_ connection: Connection, handshake: Request, events: Connection.Events) {
        self.connection = connection
        self.handshake = handshake
        self.events = events
        parser = ReplyParser(replyBytesMax: connection.environment.configuration.maxReplyBytes)
    }

    func start() { check(by: lastHeard + connection.environment.timeout) }

    /// Returns false, and closes the channel, if the connection has been given up.
    func adopt(_ channel: any Channel) -> Bool {
        if phase == .closed { channel.close(promise: nil) } else { self.channel = channel }
        return phase != .closed
    }

    func sendHandshake() { channel?.writeAndFlush(handshake.bytes, promise: nil) }

    // MARK: Sending

    func drainInbox() {
        isHolding = writesSinceRead >= Self.writesPerReadMax
        if isHolding { check(by: .now() + Self.holdTime) } else { accept(connection.takeInbox()) }
    }

    private func stopHolding() {
        guard isHolding, phase != .closed else { return }
        isHolding = false
        accept(connection.takeInbox())
    }

    private func accept(_ exchanges: [Exchange], mayWrap: Bool = true) {
        var earliest = NIODeadline.distantFuture
        for exchange in exchanges { earliest = min(earliest, exchange.deadline) }
        check(by: earliest)
        guard phase == .ready, let channel else { return unsent += exchanges }
        if sent.isEmpty { lastHeard = .now() }
        let size = exchanges.reduce(0) { $0 + $1.bytes.readableBytes }
        var batch = channel.allocator.buffer(capacity: min(size, 1 << 16))
        for exchange in exchanges {
            // Behind a script that waits, the commands of a pipeline wait too.
            if scripts.hasMarks == nil, exchange.script != nil || exchange.isOrdered && question != nil {
                unsent.append(exchange)
                guard question == nil else { continue }
                let asked = Exchange(ScriptCalls.question, deadline: exchange.deadline)
                question = asked
                sent.append(asked)
                batch.writeImmutableBuffer(asked.bytes)
                continue
            }
            guard exchange.markSent() else {
                connection.pendingCount.subtract(1, ordering: .relaxed)
                continue
            }
            sent.append(exchange)
            if exchange.isAsking { batch.writeImmutableBuffer(Self.asking) }
            let bytes =
                exchange.script.map { scripts.bytes(for: exchange, script: $0, mayWrap: mayWrap) }
                ?? exchange.bytes
            if batch.readableBytes + bytes.readableBytes <= 1 << 16 {
                batch.writeImmutableBuffer(bytes)
            } else {
                channel.write(batch, promise: nil)
                channel.write(bytes, promise: nil)
                batch = ByteBuffer()
            }
        }
        if !sent.isEmpty { writesSinceRead += 1 }
        channel.writeAndFlush(batch, promise: nil)
    }

    // MARK: Receiving

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard phase != .closed else { return }
        lastHeard = .now()
        parser.append(Self.unwrapInboundIn(data))
        defer { resumeCallers() }
        do {
            while phase != .closed, let frame = try nextFrame() {
                switch frame {
                case .reply(let reply): try receive(reply)
                case .push(let push):
                    // A push is the only answer that a subscribe command gets.
                    if let kind = push.first?.text, ["subscribe", "psubscribe", "ssubscribe"].contains(kind) {
                        try receive(.array(push))
                    } else {
                        events.onPush?(push)
                    }
                }
            }
        } catch {
            close(error)
        }
    }

    /// A reply above a limit fails its own command, and not the others on the connection.
    private func nextFrame() throws(ClientError) -> ReplyParser.Frame? {
        guard phase == .ready, let exchange = sent.first, exchange !== question else {
            return try parser.next()
        }
        return try parser.next { exchange.fail($0.code, $0.message) }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        writesSinceRead = 0
        stopHolding()
    }

    private func receive(_ reply: Reply) throws(ClientError) {
        guard phase == .ready else { return try receiveHandshake(reply) }
        if case .error(let message) = reply, isRefusalOfFullNode(message) {
            // Of several commands in one exchange, those that were answered have run.
            for exchange in sent.dropFirst(partial.isEmpty ? 0 : 1) { exchange.markRefused() }
            throw ClientError(.unavailable, "\(connection.endpoint): \(message)")
        }
        guard let exchange = sent.first else {
            throw ClientError(.malformedReply, "\(connection.endpoint) sent a reply to no request")
        }
        if exchange === question {
            sent.removeFirst()
            scripts.hasMarks = if case .error = reply { false } else { true }
            let waiting = unsent
            unsent = []
            return accept(waiting)
        }
        if exchange.script != nil { return receive(reply, toScript: exchange) }
        var reply = reply
        if exchange.commandCount > 1 || exchange.isAsking {
            partial.append(reply)
            guard partial.count == exchange.commandCount + (exchange.isAsking ? 1 : 0) else { return }
            if exchange.commandCount > 1 { reply = .array(partial.suffix(exchange.commandCount)) }
            partial = []
        }
        sent.removeFirst()
        connection.pendingCount.subtract(1, ordering: .relaxed)
        answered.append((exchange, reply))
    }

    /// A full node passes the handshake, refuses a later command, and runs none after it. A script can return the same text.
    private func isRefusalOfFullNode(_ message: String) -> Bool {
        message == "ERR max number of clients reached" && !parser.wasBulkError
            && (sent.first?.script == nil || scripts.hasMarks == true && sent.first?.commandCount == 1)
    }

    private func receive(_ reply: Reply, toScript exchange: Exchange) {
        guard let outcome = scripts.take(reply, isBulkError: parser.wasBulkError, for: exchange) else {
            return
        }
        sent.removeFirst()
        switch outcome {
        case .sendAgain: return accept([exchange], mayWrap: false)
        case .reply(let reply): answered.append((exchange, reply))
        case .scriptError(let message): exchange.fail(.server, message)
        }
        connection.pendingCount.subtract(1, ordering: .relaxed)
    }

    /// Resuming a task from the event loop can wake another thread, so a batch crosses over once and is resumed there.
    private func resumeCallers() {
        let batch = answered
        answered = []
        if batch.count < 4 {
            for (exchange, reply) in batch { exchange.succeed(reply) }
        } else {
            Task.detached { for (exchange, reply) in batch { exchange.succeed(reply) } }
        }
    }

    private func receiveHandshake(_ reply: Reply) throws(ClientError) {
        if let cluster = events.cluster, partial.count == handshake.commandCount - 1 {
            guard !cluster.isStranger(greeting: reply, at: connection.endpoint) else {
                throw ClientError(.unavailable, "\(connection.endpoint): \(KnownCluster.refusal)")
            }
        } else if case .error(let message) = reply {
            let isTemporary = ["LOADING", "BUSY", "ERR max number of clients"].contains(
                where: message.hasPrefix)
            throw ClientError(isTemporary ? .unavailable : .handshake, "\(connection.endpoint): \(message)")
        }
        partial.append(reply)
        guard partial.count == handshake.commandCount else { return }
        partial = []
        phase = .ready
        connection.hasShakenHands.store(true, ordering: .relaxed)
        events.onReady()
        if events.onPush != nil { check(by: lastHeard + Self.heartbeatInterval) }
        let waiting = unsent
        unsent = []
        accept(waiting)
    }

    // MARK: Deadlines

    private func check(by time: NIODeadline) {
        guard time < timer?.time ?? .distantFuture else { return }
        timer?.task.cancel()
        timer = (connection.eventLoop.assumeIsolated().scheduleTask(deadline: time) { self.check() }, time)
    }

    private func check() {
        timer = nil
        stopHolding()
        guard phase != .closed else { return }
        let now = NIODeadline.now()
        var next = NIODeadline.distantFuture
        if phase == .connecting || !sent.isEmpty {
            // A blocking command may be silent until its own deadline.
            let patience = sent.first.map { $0.deadline } ?? .distantPast
            next = max(lastHeard + connection.environment.timeout, patience)
            if next <= now, phase == .connecting { return lose("no answer in time") }
            if next <= now { return close(ClientError(.timeout, "\(connection.endpoint) does not answer")) }
        } else if events.onPush != nil {
            next = lastHeard + Self.heartbeatInterval
            if next <= now {
                connection.submit(Exchange(Request("PING"), deadline: now + connection.environment.timeout))
            }
        }
        if events.onPush != nil { next = min(next, now + Self.heartbeatInterval) }
        for exchange in [unsent, Array(sent)].joined() {
            if exchange.deadline <= now {
                exchange.fail(.timeout, "no reply from \(connection.endpoint) in time")
            } else {
                next = min(next, exchange.deadline)
            }
        }
        check(by: max(next, now + Self.checkInterval))
    }

    // MARK: Closing

    func channelInactive(context: ChannelHandlerContext) { lose("closed by the server") }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { fail(error) }

    func fail(_ error: any Error) {
        guard phase == .connecting, TLSLayer.isRefusal(error) else { return lose("\(error)") }
        close(ClientError(.handshake, "TLS with \(connection.endpoint) failed: \(error)"))
    }

    private func lose(_ why: String) {
        close(
            phase == .connecting
                ? ClientError(.unavailable, "cannot connect to \(connection.endpoint): \(why)")
                : ClientError(.connectionLost, "lost the connection to \(connection.endpoint): \(why)"))
    }

    func close(_ reason: ClientError) {
        guard phase != .closed else { return }
        phase = .closed
        timer?.task.cancel()
        timer = nil
        let exchanges = Array(sent) + unsent + connection.seal(reason)
        // Before any caller hears of the failure, so that its next write cannot be followed by this one.
        if !sent.isEmpty { channel.take()?.abort() }
        sent.removeAll()
        unsent = []
        // The node and the near caches learn of it before any caller tries again.
        events.onClose(connection, reason)
        for exchange in exchanges { exchange.fail(reason.code, reason.message) }
        channel.take()?.close(promise: nil)
    }
}
