import Commands
import Histogram
import Reactor
import Synchronization
import Wire

// From received bytes to the tally and the comparison.
extension Replay {
    mutating func receive(_ bytes: RawSpan, on connection: ReplayConnection) {
        guard let track = connection.track else { return }
        if track.side == 0 { tally.bytesReceived += UInt64(bytes.byteCount) }
        var input = ByteBuffer()
        swap(&input, &connection.input)
        if input.isEmpty {
            let used = takeReplies(bytes, on: connection, of: track)
            if used < bytes.byteCount { input.append(bytes.from(used)) }
        } else {
            input.append(bytes)
            let used = takeReplies(input.bytes, on: connection, of: track)
            if used > 0 { input.removePrefix(used) }
            if input.isEmpty {
                input.removeAll(keepingCapacity: input.capacity <= ReplayConnection.keptBytesMax)
            }
        }
        swap(&input, &connection.input)
        if failure == nil { sendWaiting(of: track) }
    }

    /// Returns how many bytes they had.
    private mutating func takeReplies(
        _ bytes: RawSpan, on connection: ReplayConnection, of track: ReplayTrack
    ) -> Int {
        var used = 0
        while used < bytes.byteCount, connection.state != .closed, failure == nil {
            switch connection.parser.next(bytes.from(used)) {
            case .incomplete: return used
            case .failure:
                failure = OptionError("\(endpoints[connection.endpoint].name): a reply is not RESP")
            case .reply(let kind, let length):
                take(kind, bytes.extracting(used..<used + length), on: connection, of: track)
                used += length
            }
        }
        return used
    }

    private mutating func take(
        _ kind: ReplyKind, _ reply: RawSpan, on connection: ReplayConnection, of track: ReplayTrack
    ) {
        guard kind != .push else { return }
        guard track.current === connection, let request = track.sent.first else {
            if !connection.listens { lose(connection, "a reply without a request") }
            return
        }
        if request.kind == .subscription {
            // A refusal is followed by the PING's reply, which is an error if the user may not run that either.
            if kind == .error, !connection.hasRefusal, !reply.text.lowercased().contains("'ping'") {
                connection.hasRefusal = true
                if let command = request.command { count(error: reply, of: command) }
                return
            }
            guard kind != .array || reply.spells("*2\r\n$4\r\npong\r\n$0\r\n\r\n") else { return }
            if exchange(&connection.hasRefusal, with: false) {
                track.sent.removeFirst()
                return settle(request)
            }
            track.sent.removeFirst()
            lastProgress = now
            return finish(request, .array, RawSpan(), of: track)
        } else if connection.listens, kind == .array {
            return
        }
        track.sent.removeFirst()
        lastProgress = now
        if connection.isEnding { close(connection) }
        guard request.kind == .setup else { return finish(request, kind, reply, of: track) }
        guard kind == .error else { return }
        let what = request.line == 0 ? "cannot log in" : "cannot select the database of line \(request.line)"
        let text = reply.extracting(1..<reply.byteCount - 2).text
        failure = OptionError("\(endpoints[connection.endpoint].name): \(what): \(text)")
    }

    mutating func finish(_ request: ReplayRequest, _ kind: ReplyKind, _ reply: RawSpan, of track: ReplayTrack)
    {
        if request.kind == .blocking {
            (track.cutAt, track.unblockedAt, blockedCount) = (nil, now, blockedCount - 1)
        } else {
            settle(request)
        }
        if let comparison = request.comparison, request.kind != .subscription {
            compare((try? Reply(reply)) ?? .error(Array("UNREADABLE".utf8)), from: track.side, in: comparison)
        }
        guard let command = request.command else {
            // The copy of a command for another primary.
            if kind == .error, request.kind == .plain, track.side == 0 {
                tally.fail("on another primary: \(errorKind(reply, isFromScript: false))")
            }
            return
        }
        answered += 1
        tally.lastMoment = now.nanoseconds
        if let script = request.script, !request.isQueued {
            report.missingScripts.note(reply, toCallOf: script, line: request.line)
        }
        guard kind != .error else { return count(error: reply, of: command) }
        let row = command.row ?? tally.commands.count
        if command.row == nil {
            command.row = row
            tally.commands.append(CommandTally(name: command.name))
        }
        let spent = nanoseconds(since: request.due)
        tally.commands[row].latency.record(spent)
        tally.commands[row].keys += UInt64(request.keyCount)
        if request.kind == .blocking {
            tally.commands[row].waits = true
        } else {
            slowest = max(slowest, spent)
        }
        guard command.id == .get, !request.isQueued else { return }
        if kind == .null || reply.spells("$-1\r\n") { tally.misses += 1 } else { tally.hits += 1 }
    }

    private func errorKind(_ reply: RawSpan, isFromScript: Bool) -> String {
        Reply.errorKind(
            reply.from(1).extracting(first: 200).copied(), showsValues: own.showsValues,
            isFromScript: isFromScript)
    }

    private mutating func count(error reply: RawSpan, of command: ReplayedCommand) {
        if reply.extracting(first: 7).spells("-moved ") {
            tally.moved += 1
            if options.cluster { board.wantsMap.store(true, ordering: .releasing) }
        }
        tally.fail("\(command.name): \(errorKind(reply, isFromScript: command.id?.runsScript == true))")
    }

    mutating func compare(_ reply: Reply, from side: Int, in comparison: Comparison) {
        comparison.replies[side] = reply
        guard let target = comparison.replies[0], let other = comparison.replies[1] else { return }
        report.compared += 1
        guard !comparison.rule.accepts(target, other) else { return }
        let (name, showsValues, isScript) = (
            comparison.command.name, own.showsValues, comparison.command.id?.runsScript == true
        )
        if report.differences[name] == nil {
            report.differences[name] = ReplayReport.Difference(
                line: comparison.line,
                target: target.summary(showsValues: showsValues, isFromScript: isScript),
                other: other.summary(showsValues: showsValues, isFromScript: isScript),
                request: comparison.request)
        }
        report.differences[name]?.count += 1
    }
}
