import ClusterProtocol
import Commands
import Hooks
import Journal
import Keyspace
import Logging
import Reactor
import Regions
import Synchronization
import Wire

/// Connects the region links to sockets and to the journal. Lives on the first core.
final class RegionDriver {
    final class Socket {
        let region: RegionLink
        let channel: RegionChannel
        let link: Link
        var parser = ReplyParser()

        init(_ channel: RegionChannel, of region: RegionLink, over link: Link) {
            (self.region, self.channel, self.link) = (region, channel, link)
        }
    }

    /// Journal bytes read in a turn. Further behind than `lagBytesMax`, the links skip them and sync in full.
    static let sliceBytes = 128 << 10
    static let lagBytesMax = 1 << 30
    static let replyBytesMax = 256 << 20
    /// How long a starting node waits for peers that do not answer.
    static let startMillisMax: Int64 = 3000

    let context: RegionContext
    let links: [RegionLink]
    var sockets: [Socket] = []
    var reader = JournalReader()
    var cursor: Journal.Cursor
    var position: Int64
    /// Exports whose records end at a journal position that has not been read yet.
    var exports: [(end: Int64, link: Int, target: Int, positions: [RegionExporter.Position?])] = []
    var seenLinkEvents: UInt64 = 0
    var startedAt: Int64?
    var logged: [String: String] = [:]

    init(_ context: RegionContext, node: NodeContext) {
        self.context = context
        let role = context.state.withLock { $0.role }
        links = context.identity.peers.map {
            RegionLink(
                peer: $0, seeds: context.seeds[$0] ?? [], identity: context.identity,
                node: node.identity.runID,
                context: RegionLink.Context(role: role))
        }
        (cursor, position, _) = node.journal.openCursor(for: .regions)
    }
}

extension CoreState {
    /// The order has a reason: a link must know that it has lost a slot before it reads the deletion of that slot's keys.
    mutating func driveLinks(_ driver: RegionDriver, isDue: Bool) {
        publishEffects()
        let end = node.journal.end
        guard
            isDue || end > driver.position || links.eventCount != driver.seenLinkEvents
                || !driver.exports.isEmpty || !keyTransfers.senders.isEmpty
        else { return }
        driver.seenLinkEvents = links.eventCount
        if cluster.isOn {
            refreshRoutes()
            followOwnSlots()
        }
        let (role, login) = (driver.context.state.withLock { $0.role }, tuning.replication)
        for link in driver.links {
            (link.context.role, link.context.slots) = (role, regions.slots)
            (link.context.now, link.context.clockMillis) = (replicationClock, now.rawValue)
            if isDue {
                link.context.login =
                    login.password.isEmpty
                    ? [] : ["AUTH", login.user.isEmpty ? "default" : login.user, login.password]
            }
        }
        for socket in driver.sockets { takeReplies(of: socket) }
        for link in driver.links {
            if let heard = link.heardRole.take() { hear(heard, from: link.peer, driver.context) }
            link.advance()
        }
        spreadDoubtfulWrites(driver)
        readJournal(driver, upTo: end)
        for (index, link) in driver.links.enumerated() {
            for sender in link.sendLargeKeys(journalPosition: driver.position) {
                drive(sender, for: .regions)
            }
            for export in link.takeExports() { run(export, forLink: index, to: link.peer) }
        }
        flushChannels(driver)
        if isDue { publishStatus(driver) }
    }

    /// What a failed node had sent to this region may never have reached the others.
    private func spreadDoubtfulWrites(_ driver: RegionDriver) {
        for link in driver.links where link.isPeerDoubtful {
            link.isPeerDoubtful = false
            for other in driver.links where other !== link && driver.context.identity.merges {
                other.resync()
            }
        }
    }

    private mutating func readJournal(_ driver: RegionDriver, upTo end: Int64) {
        // A passive region sends nothing, and may receive faster than it would read. A link that starts sending syncs in full.
        if end - driver.position > RegionDriver.sliceBytes, driver.links.allSatisfy(\.hasNoTargets) {
            skipJournal(driver)
        }
        var isReadable = end - driver.position <= RegionDriver.lagBytesMax
        if isReadable, end > driver.position {
            driver.position = node.journal.read(
                driver.cursor, into: &driver.reader.input, bytesMax: RegionDriver.sliceBytes, upTo: end)
            isReadable = driver.reader.feed(driver.links)
            if driver.position < end { slice.hasLeftWork = true }
        }
        if !isReadable {
            node.logger.warning("the region links cannot follow this node's writes, and sync in full")
            skipJournal(driver)
            for link in driver.links { link.resync() }
        }
        while let export = driver.exports.first, export.end <= driver.position {
            driver.exports.removeFirst()
            driver.links[export.link].finishExport(for: export.target, positions: export.positions)
        }
    }

    private func skipJournal(_ driver: RegionDriver) {
        node.journal.close(driver.cursor)
        (driver.cursor, driver.position, _) = node.journal.openCursor(for: .regions)
        driver.reader = JournalReader()
    }

    private mutating func run(_ export: RegionExport, forLink link: Int, to peer: String) {
        collectFromCores { state in
            (core: state.id.index, position: state.journal(export, to: peer))
        } then: { state, answers in
            let positions = answers.sorted { $0.core < $1.core }.map(\.position)
            let end = state.node.journal.end
            state.regions.driver?.exports.append((end, link, export.target, positions))
        }
    }

    /// On any core: appends this shard's part of an export after its earlier writes, and returns where its walk stands.
    private mutating func journal(_ export: RegionExport, to peer: String) -> RegionExporter.Position? {
        guard let writer = regions.writer else { return nil }
        let (core, cores, width) = (id.index, coreCount, cluster.stripeWidth)
        var position = export.scan.flatMap {
            $0.positions.isEmpty ? RegionExporter.Position() : $0.positions[core]
        }
        // A node that is being emptied must not report its keys as deleted.
        guard !replication.isReplica, !conditions.contains(.loading) else { return position }
        var exporter = RegionExporter(
            export, for: peer, prefixes: writer.prefixes, databaseCount: tuning.databases, now: now)
        exporter.run(on: &shard, position: &position) {
            Slot(UInt16($0)).owner(amongCores: cores, stripeWidth: width) == core
        } isLocked: {
            !ordering.locks.isIdle && ordering.locks.isLocked(.init(hash: $0.rawValue))
        }
        publishEffects()
        if let database = exporter.lastDatabase {
            node.journal.append(exporter.records.buffer.bytes, for: .regions, databases: (database, database))
        }
        return position
    }

    private func takeReplies(of socket: RegionDriver.Socket) {
        var input = ByteBuffer()
        swap(&input, &socket.link.input)
        var position = 0
        while position < input.count, !socket.channel.isClosed {
            let outcome = socket.parser.next(input.bytes.from(position))
            if case .incomplete = outcome, input.count - position < RegionDriver.replyBytesMax { break }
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

    private mutating func flushChannels(_ driver: RegionDriver) {
        for region in driver.links where !region.opened.isEmpty {
            for channel in region.opened where !channel.isClosed {
                let link = links.open(
                    host: channel.address.host, port: channel.address.port,
                    usesTLS: tuning.tls.coversReplication)
                driver.sockets.append(RegionDriver.Socket(channel, of: region, over: link))
            }
            region.opened = []
        }
        for socket in driver.sockets {
            if socket.channel.isClosed { links.close(socket.link, reason: "no longer needed") }
            guard !socket.channel.output.buffer.isEmpty else { continue }
            var bytes = ByteBuffer()
            swap(&bytes, &socket.channel.output.buffer)
            links.send(bytes.bytes, on: socket.link)
            bytes.removeAll(keepingCapacity: bytes.count <= 1 << 20)
            swap(&bytes, &socket.channel.output.buffer)
        }
        driver.sockets.removeAll(where: \.channel.isClosed)
    }

    private mutating func publishStatus(_ driver: RegionDriver) {
        let statuses = driver.links.map(\.status)
        let startedAt = driver.startedAt ?? replicationClock
        driver.startedAt = startedAt
        let hasAsked =
            driver.links.allSatisfy(\.hasTried) || replicationClock - startedAt > RegionDriver.startMillisMax
        let position = driver.position
        let hasStarted = driver.context.state.withLock { state in
            (state.links, state.position) = (statuses, position)
            defer { if hasAsked { state.isStarting = false } }
            return state.isStarting && hasAsked
        }
        if hasStarted { tellAllCores { $0.followRegionRole() } }
        driver.context.peersAreCurrent.store(
            statuses.allSatisfy { $0.state == .streaming && $0.lagMillis < 5000 }, ordering: .relaxed)
        for status in statuses where driver.logged[status.peer] != status.state.rawValue {
            let isTrouble = status.state == .down || status.state == .stopped
            guard !isTrouble || status.reason != nil else { continue }
            driver.logged[status.peer] = status.state.rawValue
            let reason = isTrouble ? ": \(status.reason ?? "")" : ""
            node.logger.log(
                level: isTrouble ? .warning : .notice,
                "link to region \(status.peer): \(status.state.rawValue)\(reason)")
        }
    }
}
