import ClusterProtocol
import Commands
import Configuration
import Hooks
import Journal
import Links
import Logging
import Reactor
import Synchronization
import Wire

/// Connects the region links to sockets and to the journal. Lives on the first core.
final class RegionDriver {
    private final class Socket {
        let region: RegionLink
        let channel: RegionChannel
        let link: Link
        var parser = ReplyParser()

        init(_ channel: RegionChannel, of region: RegionLink, over link: Link) {
            (self.region, self.channel, self.link) = (region, channel, link)
        }
    }

    /// An export that the cores are putting into the journal.
    private struct OpenExport {
        let link: Int
        let target: Int
        var positions: [RegionExporter.Position?]
        var coresAwaited: Int
    }

    /// Further behind than this, the links skip the journal and sync in full.
    private static let lagBytesMax = 1 << 30
    private static let replyBytesMax = 256 << 20
    /// How long a starting node waits for peers that do not answer.
    private static let startMillisMax: UInt64 = 3000

    let links: [RegionLink]
    let journal: Journal
    private let context: RegionContext
    private let coreCount: Int
    private let logger: Logger
    private var sockets: [Socket] = []
    private var reader = JournalReader()
    private var cursor: Journal.Cursor
    private var position: Int64
    /// By number.
    private var openExports: [Int: OpenExport] = [:]
    private var exportsBegun = 0
    /// Exports whose records end at a journal position that has not been read yet.
    private var exports: [(end: Int64, link: Int, target: Int, positions: [RegionExporter.Position?])] = []
    private var seenLinkEvents: UInt64 = 0
    private var startedAt: Instant?
    /// By peer: the state that the log has last reported.
    private var logged: [String: String] = [:]

    init(_ context: RegionContext, runID: String, coreCount: Int, journal: Journal, logger: Logger) {
        (self.context, self.coreCount, self.journal, self.logger) = (context, coreCount, journal, logger)
        links = context.identity.peers.map {
            RegionLink(
                peer: $0, seeds: context.seeds[$0] ?? [], identity: context.identity, node: runID,
                context: RegionLink.Context(role: context.firstView.role))
        }
        (cursor, position, _) = journal.openCursor(for: .regions)
    }

    /// Whether there is work that does not wait for the next tick.
    func hasWork(upTo end: Int64, _ network: Links) -> Bool {
        end > position || network.eventCount != seenLinkEvents || !exports.isEmpty
            || links.contains(where: \.isSendingLargeKey)
    }

    /// Tells the links about the node. A nil `login` leaves theirs as it is.
    func prepare(role: RegionRole, slots: SlotSet, login: ReplicationSettings?, at moment: Moment) {
        for link in links {
            (link.context.role, link.context.slots) = (role, slots)
            link.context.now = Int64(moment.instant.nanoseconds / 1_000_000)
            link.context.clockMillis = moment.now.rawValue
            guard let login else { continue }
            link.context.login =
                login.password.isEmpty
                ? [] : ["AUTH", login.user.isEmpty ? "default" : login.user, login.password]
        }
    }

    func takeReplies(_ network: Links) {
        seenLinkEvents = network.eventCount
        for socket in sockets { takeReplies(of: socket) }
    }

    /// Feeds the links the journal up to `end`, starts the exports that they ask for, and sends their output.
    func send(upTo end: Int64, over network: inout Links, usesTLS: Bool, _ actions: inout RegionActions) {
        spreadDoubtfulWrites()
        readJournal(upTo: end, &actions)
        for (index, link) in links.enumerated() {
            for sender in link.sendLargeKeys(journalPosition: position) { actions.request(.drive(sender)) }
            for export in link.takeExports() {
                exportsBegun += 1
                openExports[exportsBegun] = OpenExport(
                    link: index, target: export.target, positions: Array(repeating: nil, count: coreCount),
                    coresAwaited: coreCount)
                actions.append(
                    .broadcast(.export(ExportJob(number: exportsBegun, peer: link.peer, export: export))))
            }
        }
        flushChannels(over: &network, usesTLS: usesTLS)
    }

    func noteExported(_ number: Int, by core: CoreID, _ walk: RegionExporter.Position?) {
        openExports[number]?.positions[core.index] = walk
        openExports[number]?.coresAwaited -= 1
        guard let export = openExports[number], export.coresAwaited == 0 else { return }
        openExports[number] = nil
        exports.append((journal.end, export.link, export.target, export.positions))
    }

    /// Whether every peer has answered once, has failed to, or has had its time since the first call.
    func hasAskedPeers(at instant: Instant) -> Bool {
        let start = startedAt ?? instant
        startedAt = start
        return links.allSatisfy(\.hasTried) || instant > start.advanced(byMillis: Self.startMillisMax)
    }

    /// What a failed node had sent to this region may never have reached the others.
    private func spreadDoubtfulWrites() {
        for link in links where link.isPeerDoubtful {
            link.isPeerDoubtful = false
            for other in links where other !== link && context.identity.merges {
                other.resync()
            }
        }
    }

    private func readJournal(upTo end: Int64, _ actions: inout RegionActions) {
        // A passive region sends nothing, and may receive faster than it would read. A link that starts sending syncs in full.
        let slice = Journal.sliceBytes(forLag: end - position)
        if end - position > slice, links.allSatisfy(\.hasNoTargets) {
            skipJournal()
        }
        var isReadable = end - position <= Self.lagBytesMax
        if isReadable, end > position {
            position = journal.read(cursor, into: &reader.input, bytesMax: slice, upTo: end)
            isReadable = reader.feed(links)
            if position < end { actions.request(.continueNextTurn) }
        }
        if !isReadable {
            logger.warning("the region links cannot follow this node's writes, and sync in full")
            skipJournal()
            for link in links { link.resync() }
        }
        if position >= end { for link in links { link.journalReadAt = link.context.now } }
        while let export = exports.first, export.end <= position {
            exports.removeFirst()
            links[export.link].finishExport(for: export.target, positions: export.positions)
        }
    }

    private func skipJournal() {
        journal.close(cursor)
        (cursor, position, _) = journal.openCursor(for: .regions)
        reader = JournalReader()
        for link in links { (link.isInTransaction, link.lastDeleted) = (false, nil) }
    }

    private func takeReplies(of socket: Socket) {
        var input = ByteBuffer()
        swap(&input, &socket.link.input)
        var position = 0
        while position < input.count, !socket.channel.isClosed {
            let outcome = socket.parser.next(input.bytes.from(position))
            if case .incomplete = outcome, input.count - position < Self.replyBytesMax { break }
            guard case .reply(_, let length) = outcome,
                let reply = try? Reply(input.bytes.extracting(position..<position + length))
            else { return socket.region.failed(socket.channel, reason: "malformed reply") }
            position += length
            socket.region.received(reply, on: socket.channel)
        }
        if position > 0 { input.removePrefix(position) }
        swap(&input, &socket.link.input)
        if case .closed(let reason) = socket.link.state {
            socket.region.failed(socket.channel, reason: reason)
        }
    }

    private func flushChannels(over network: inout Links, usesTLS: Bool) {
        for region in links where !region.opened.isEmpty {
            for channel in region.opened where !channel.isClosed {
                let link = network.open(
                    host: channel.address.host, port: channel.address.port,
                    usesTLS: usesTLS)
                sockets.append(Socket(channel, of: region, over: link))
            }
            region.opened = []
        }
        for socket in sockets {
            if socket.channel.isClosed { network.close(socket.link, reason: "no longer needed") }
            guard !socket.channel.output.buffer.isEmpty else { continue }
            var bytes = ByteBuffer()
            swap(&bytes, &socket.channel.output.buffer)
            network.send(bytes.bytes, on: socket.link)
            bytes.removeAll(keepingCapacity: bytes.count <= 1 << 20)
            swap(&bytes, &socket.channel.output.buffer)
        }
        sockets.removeAll(where: \.channel.isClosed)
    }

    /// Shows the links' states to INFO, the tombstone purge and the log.
    /// - Parameter slots: those that this node writes.
    func publishStatus(slots: SlotSet) {
        let (statuses, position) = (links.map(\.status), position)
        let receivedBefore = context.state.withLock { state in
            (state.links, state.position) = (statuses, position)
            guard context.identity.merges else { return Int64.max }
            return statuses.map { state.inbox.receivedBefore(from: $0.peer, in: slots) }.min() ?? .max
        }
        context.deliveries.note(
            sentBefore: links.map(\.sentBefore).min() ?? .max, receivedBefore: receivedBefore,
            peerKeepsKeys: links.contains(where: \.peerKeepsKeys))
        for status in statuses where logged[status.peer] != status.state.rawValue {
            let isTrouble = status.state == .down || status.state == .stopped
            guard !isTrouble || status.reason != nil else { continue }
            logged[status.peer] = status.state.rawValue
            let reason = isTrouble ? ": \(status.reason ?? "")" : ""
            logger.log(
                level: isTrouble ? .warning : .notice,
                "link to region \(status.peer): \(status.state.rawValue)\(reason)")
        }
    }
}
