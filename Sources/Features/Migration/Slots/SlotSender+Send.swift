import Commands
import Hooks
import Links
import Reactor
import ReplicationProtocol
import Wire

// Writes to the target's link.
extension SlotSender {
    func send(_ command: [String], _ links: inout Links) {
        var writer = ReplyWriter()
        writer.array(command.count)
        for word in command { writer.bulk(word) }
        links.send(writer.buffer.bytes, on: link)
        commandsSent += 1
    }

    func watch(now: Int64, _ links: inout Links) throws(ReplicationError) {
        if case .closed(let reason) = link.state {
            throw ReplicationError("the connection to the target was lost: \(reason)")
        }
        let silence = now - heardAt
        guard silence < Self.silenceMillisMax else {
            throw ReplicationError("the target has not replied for \(silence) ms")
        }
        // Keeps the target's `timeout` from closing a rate-limited connection.
        if silence >= 500, unanswered == 0 { send(["PING"], &links) }
    }

    /// Only between rounds, and a round begins only once these commands have left: a key may pass from one to the other.
    /// Returns the sender of the next large key, if one starts.
    func sendLargeKeys(at moment: Moment, _ links: inout Links) -> KeySender? {
        var next: KeySender?
        if hasRoom {
            let isLimited =
                bytesPerSecond > 0 && large.sender.map { large.scanned.contains($0.reader.key) } == true
            let before = large.output.buffer.count
            if !isLimited || moment.instant.nanoseconds >= scanResumesAt {
                large.writePieces(journalPosition: journalPosition, at: moment.now)
            }
            if isLimited { delayScan(forBytes: large.output.buffer.count - before, at: moment.instant) }
            next = large.startNext()
            if let next, bytesPerSecond > 0, large.scanned.contains(next.reader.key) {
                next.limitPieces(toBytes: max(1024, bytesPerSecond / 10))
            }
            var commands = ByteBuffer()
            swap(&commands, &large.output.buffer)
            if !commands.isEmpty { links.send(commands.bytes, on: link) }
            bytesSent += commands.count
            for purpose in large.purposes {
                awaited.append((commandsSent, purpose))
                commandsSent += 1
            }
            large.purposes = []
        }
        for key in large.released { noteChange(of: key) }
        large.released = []
        return next
    }

    /// Takes a core's answer. The round ends with the last one.
    func take(_ answer: SlotChunk, at now: Instant, _ links: inout Links) {
        round?.append(answer)
        guard let chunks = round, chunks.count == scanCursors.count else { return }
        round = nil
        if !chunks.contains(where: \.isReclaiming) {
            // The journal has DELs that have not been read.
            (invalidations.reclaimed, hasReadJournal) = (invalidations.beforeRound, false)
        }
        for chunk in chunks {
            let commands = chunk.commands
            if !commands.isEmpty { links.send(commands.span.raw, on: link) }
            scanCursors[chunk.core] = chunk.scanCursor
            commandsSent += chunk.commandCount
            keysSent += chunk.commandCount
            bytesSent += commands.count
            for key in chunk.unsent { noteChange(of: key) }
            for (key, isScanned) in chunk.largeKeys { large.add(key, isScanned: isScanned) }
            delayScan(forBytes: chunk.scannedBytes, at: now)
        }
    }

    private func delayScan(forBytes count: Int, at now: Instant) {
        guard bytesPerSecond > 0 else { return }
        // Up to 10 ms of lateness is made up for.
        let start = max(scanResumesAt, now.nanoseconds - min(now.nanoseconds, 10_000_000))
        scanResumesAt = start + UInt64(count * 1_000_000 / bytesPerSecond) * 1000
    }
}
