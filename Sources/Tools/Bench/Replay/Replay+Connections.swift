import Histogram
import Reactor
import Wire

// From a track's requests to its connections, and the end of those.
extension Replay {
    /// Sends the waiting requests that cannot overtake earlier ones.
    mutating func sendWaiting(of track: ReplayTrack) {
        while !track.isHeld, var request = track.waiting.first,
            track.sent.isEmpty || track.current?.endpoint == request.endpoint
        {
            guard let connection = connection(of: track, to: request.endpoint) else { continue }
            if !connection.isListedToSend {
                connection.isListedToSend = true
                toSend.append(connection)
            }
            // A new connection is in no transaction, whatever the one that it replaces was.
            if exchange(&connection.database, with: request.database) != request.database,
                !request.isQueued || !connection.hasSentRequest
            {
                let number = "\(request.database)"
                connection.output.append("*2\r\n$6\r\nSELECT\r\n$\(number.count)\r\n\(number)\r\n")
                track.sent.append(ReplayRequest(kind: .setup, line: request.line))
                continue
            }
            if request.kind == .blocking {
                blockedCount += 1
                connection.output.append(Self.ping)
                track.sent.append(ReplayRequest(kind: .probe, byteCount: request.byteCount))
            }
            moveBytes(request.byteCount, of: track, to: connection)
            if request.kind == .subscription {
                connection.listens = true
                connection.output.append(Self.ping)
            }
            track.waiting.removeFirst()
            connection.hasSentRequest = true
            request.due = max(request.due, track.unblockedAt)
            track.sent.append(request)
            guard request.command != nil else { continue }
            tally.bytesSent += UInt64(request.byteCount)
            if own.speed != nil { tally.lateness.record(nanoseconds(since: request.due)) }
        }
        watchBlocked(track)
    }

    private static var ping: StaticString { "*1\r\n$4\r\nPING\r\n" }

    /// Nil if it is new, and has to log in first.
    private mutating func connection(of track: ReplayTrack, to endpoint: Int) -> ReplayConnection? {
        if let current = track.current, current.endpoint == endpoint { return current }
        if let known = track.connections[endpoint] {
            track.current = known
            return known
        }
        let connection = ReplayConnection(to: endpoint, for: track)
        (track.connections[endpoint], track.current) = (connection, connection)
        toConnect.append(connection)
        guard !greeting.isEmpty else { return connection }
        connection.output.append(greeting)
        track.sent.append(ReplayRequest(kind: .setup))
        return nil
    }

    private func moveBytes(_ count: Int, of track: ReplayTrack, to connection: ReplayConnection) {
        var bytes = ByteBuffer()
        swap(&bytes, &track.bytes.buffer)
        connection.output.append(bytes, track.bytesStart..<track.bytesStart + count)
        track.bytesStart += count
        if track.bytesStart == bytes.count {
            bytes.removeAll(keepingCapacity: bytes.capacity <= ReplayConnection.keptBytesMax)
            track.bytesStart = 0
        } else if 2 * track.bytesStart >= bytes.count {
            bytes.removePrefix(exchange(&track.bytesStart, with: 0))
        }
        swap(&bytes, &track.bytes.buffer)
    }

    mutating func settle(_ request: ReplayRequest) {
        (unsettled, unsettledBytes) = (unsettled - 1, unsettledBytes - request.byteCount)
    }

    func nanoseconds(since moment: Instant) -> UInt64 {
        min(CommandTally.nanosecondsMax, max(1, now.nanoseconds - min(now.nanoseconds, moment.nanoseconds)))
    }

    // MARK: Blocking commands

    /// A client's next line shows that its blocking command had ended by then, and so does the end of the recording. Here it may never
    /// end, or only after its whole time-out, so it is given a moment more.
    mutating func watchBlocked(_ track: ReplayTrack) {
        guard hasEnded || !track.waiting.isEmpty, track.cutAt == nil, track.isBlocked else { return }
        track.cutAt = now.advanced(byMillis: compares ? 100 : 20)
        if !overdue.contains(where: { $0 === track }) { overdue.append(track) }
    }

    mutating func cutOverdue() {
        guard !overdue.isEmpty else { return }
        overdue.removeAll { $0.cutAt == nil }
        for track in overdue {
            guard let cutAt = track.cutAt, cutAt <= now, let connection = track.current else { continue }
            if connection.isEnding {
                cut(track)
                sendWaiting(of: track)
                continue
            }
            // The other server has served it, so this one should.
            if let comparison = track.sent.first?.comparison, let other = comparison.replies[1 - track.side],
                other != .null,
                !exchange(&comparison.isExtended, with: true)
            {
                track.cutAt = now.advanced(byMillis: 2000)
                continue
            }
            // Until the server has closed its side, the command could still take what a later line pushes.
            (connection.isEnding, track.cutAt) = (true, now.advanced(byMillis: 1000))
            toEnd.append(connection)
            unsettled += 1
        }
    }

    /// Ends a blocking command by closing its connection. That counts as its time-out.
    mutating func cut(_ track: ReplayTrack) {
        guard let request = track.sent.first, let connection = track.current else { return }
        track.sent.removeFirst()
        (track.cutAt, track.unblockedAt, blockedCount, lastProgress) = (nil, now, blockedCount - 1, now)
        if request.command != nil { report.cutShort += 1 }
        if let comparison = request.comparison { compare(.null, from: track.side, in: comparison) }
        close(connection)
    }

    // MARK: The end of a connection

    mutating func close(_ connection: ReplayConnection) {
        guard let track = connection.track.take() else { return }
        track.connections[connection.endpoint] = nil
        if track.current === connection { track.current = nil }
        if connection.isEnding { unsettled -= 1 }
        connection.state = .closed
        toClose.append(connection)
    }

    /// The requests that it owed have failed. The client's next one opens another connection.
    mutating func lose(_ connection: ReplayConnection, _ reason: String) {
        guard let track = connection.track else { return }
        if connection.isEnding {
            cut(track)
            return sendWaiting(of: track)
        }
        let (name, isCurrent) = (endpoints[connection.endpoint].name, track.current === connection)
        if connection.state == .connecting || isCurrent && track.sent.first?.kind == .setup {
            failure = failure ?? OptionError("\(name): \(reason)")
        }
        close(connection)
        guard isCurrent, failure == nil else { return }
        if !track.sent.isEmpty { tally.connectionsFailed += 1 }
        let error = Array("-LOST the connection has ended without a reply\r\n".utf8)
        while let request = track.sent.first {
            track.sent.removeFirst()
            if request.kind != .setup { finish(request, .error, error.span.raw, of: track) }
        }
        sendWaiting(of: track)
    }
}
