import CacheTables
import Commands
import Reactor
import Synchronization
import Etcd
import Wire

// `--hot-keys`: GET or LEASE.GET of a key that its node has announced is answered from a copy, which the node invalidates by tracking.
extension Router {
    /// Looks at every command. Returns true if it has been taken over.
    func answerFromCopy(_ arguments: Arguments, of client: Client, _ hot: HotCopies) -> Bool {
        guard client.isAuthenticated, let versions = context.writeVersions,
            let id = commands.find(arguments[0])
        else { return false }
        guard id == .get || id == .leaseGet else {
            noteWrites(id, arguments, of: client, versions)
            return false
        }
        guard !hot.keys.isEmpty, id == .get ? arguments.count == 2 : arguments.count > 2,
            client.isInPlainMode, client.watch == nil,
            client.tracking == nil
        else {
            return false
        }
        let checksum = Slot.checksum(arguments[1])
        guard let entry = hot.keys[checksum] else { return false }
        let key = entry.key
        // Only a node can tell what another user may read.
        guard arguments[1].isEqual(to: key.span.raw), client.login === ownLogin, client.confirmation == nil
        else { return false }
        entry.reads += 1
        client.lastCommand = (id, nil)
        let version = versions.version(of: checksum)
        if let copy = entry.copy, copy.version != version || now >= copy.end || copy.feed.backend.isClosed {
            (entry.copy, entry.nextFetch) = (nil, .past)
        }
        if entry.fetch?.version != version { entry.fetch = nil }
        if now >= entry.nextFetch, entry.fetch == nil { fetch(entry, checksum, version: version, hot) }
        let slot = Slot.of(key: arguments[1])
        let access = access(to: arguments[1], isWrite: false, by: client)
        guard client.admits(access) else { return false }
        if id == .leaseGet {
            guard let copy = entry.copy, answerLeaseGet(arguments, of: client, from: copy) else {
                return false
            }
            hot.hits += 1
            return true
        }
        guard let copy = entry.copy else {
            guard let fetch = entry.fetch else { return false }
            // A complete request, so that it can go to the node if the fetch fails.
            let request = makeRequest(for: client)
            request.command.append(command: arguments)
            (request.state.slot, request.state.isRepeatable) = (slot, true)
            if misses != nil { request.state.fallback = .miss }
            client.enqueue(request, access, bytes: request.command.count)
            fetch.readers.append(request)
            return true
        }
        guard now.millis < copy.terms.readsUntil else {
            // The node is to give a reader a miss. Once it has, the next copy answers again.
            entry.nextFetch = min(entry.nextFetch, now.advanced(byMillis: 10))
            return false
        }
        hot.hits += 1
        if let reply = copy.reply {
            answer(client, bytes: reply.span.raw)
        } else {
            answer(client) { $0.null() }
        }
        return true
    }

    private func noteWrites(
        _ id: CommandID, _ arguments: Arguments, of client: Client, _ versions: WriteVersions
    ) {
        if client.transaction == nil { client.nextWrites = nil }
        let profile = commands.profile(of: id)
        guard !profile.flags.contains(.readonly), profile.accepts(argumentCount: arguments.count) else {
            return
        }
        let keys = id.keyIndices(in: arguments)
        guard !keys.isEmpty || profile.flags.contains(.write) else { return }
        var written = client.nextWrites.take() ?? WrittenKeys(versions: versions)
        if keys.isEmpty { written.isEverything = true }
        for index in keys { written.add(arguments[index]) }
        client.nextWrites = written
    }

    private func fetch(_ entry: CopiedKey, _ checksum: UInt16, version: UInt64, _ hot: HotCopies) {
        let key = entry.key
        guard let owner = map.owner(of: Slot.of(key: key.span.raw)),
            let node = map.nodeIDs[map.endpoints[owner]],
            let feed = hot.feeds[node], feed.isSubscribed, !feed.backend.isClosed,
            feed.fetches.count < HotCopies.keysMax
        else { return }
        let fetch = HotKeyFeed.Fetch(checksum: checksum, version: version, sentAt: now)
        entry.fetch = fetch
        feed.fetches.append(fetch)
        for (name, rest) in [("PTTL", []), ("LEASE.GET", ["1", "PEEK"]), ("GET", [])] {
            feed.backend.output.append(words: [Array(name.utf8), key] + rest.map { Array($0.utf8) })
        }
        schedule(feed.backend)
    }

    // MARK: Feeds

    /// Every tick. Once a second, connects to new primaries, and forgets keys that have cooled.
    func reviewHotKeys(_ hot: HotCopies) {
        context.hotKeyHits.add(exchange(&hot.hits, with: 0), ordering: .relaxed)
        for feed in hot.feeds.values where feed.backend.isClosed { abandonFetches(of: feed, hot) }
        if misses != nil { for feed in hot.feeds.values { feed.fetches.forEach(answerOverdueReaders) } }
        guard now >= hot.nextReview else { return }
        hot.nextReview = now.advanced(byMillis: hot.feeds.isEmpty && map.primaries.isEmpty ? 50 : 1000)
        for (node, feed) in hot.feeds {
            let isSilent =
                feed.fetches.first.map { now.nanoseconds(since: $0.sentAt) > timeoutNanos } ?? false
            if isSilent { close(feed.backend, because: "timed out") }
            if !map.primaries.contains(where: { $0.id == node }) {
                close(feed.backend, because: "not a primary")
            }
            guard feed.backend.isClosed else { continue }
            abandonFetches(of: feed, hot)
            hot.feeds[node] = nil
        }
        for node in map.primaries
        where hot.feeds[node.id] == nil && hot.refusals.obstacle(to: node.id, at: now) == nil {
            guard let endpoint = NodeAddress(known: node.host, port: node.port) else { continue }
            let link = backend(map.index(of: endpoint), .v3, .hotKeys, ownLogin, owner: nil)
            // A node that has taken another's address waits until that feed is gone.
            guard !hot.feeds.values.contains(where: { $0.backend === link }) else { continue }
            link.output.append(texts: ["CLIENT", "TRACKING", "ON"])
            link.output.append(words: [Array("SUBSCRIBE".utf8), HotKey.channel])
            hot.feeds[node.id] = HotKeyFeed(link)
        }
        for (checksum, entry) in hot.keys {
            if exchange(&entry.reads, with: 0) >= HotCopies.readsToStay {
                entry.hotUntil = now.advanced(byMillis: HotCopies.hotMillis)
            }
            if now >= entry.hotUntil { hot.keys[checksum] = nil }
        }
        context.hotKeyCount.add(hot.keys.count - hot.reportedKeyCount, ordering: .relaxed)
        hot.reportedKeyCount = hot.keys.count
    }

    private func answerOverdueReaders(of fetch: HotKeyFeed.Fetch) {
        for request in exchange(&fetch.readers, with: []) {
            if let reply = fallbackReply(for: request) {
                complete(request, withFallback: reply)
            } else {
                fetch.readers.append(request)
            }
        }
    }

    private func abandonFetches(of feed: HotKeyFeed, _ hot: HotCopies) {
        for fetch in exchange(&feed.fetches, with: []) {
            if hot.keys[fetch.checksum]?.fetch === fetch { hot.keys[fetch.checksum]?.fetch = nil }
            for request in exchange(&fetch.readers, with: []) { dispatch(request) }
        }
    }

    /// A reply or a push on a feed.
    func receiveHotKeyFrame(_ frame: RawSpan, error: String?, from backend: Backend) {
        guard let hot = hotCopies, let feed = hot.feeds.values.first(where: { $0.backend === backend }) else {
            return
        }
        if frame.byte(at: 0) == UInt8(ascii: ">") { return receivePush(Self.strings(in: frame), feed, hot) }
        guard let fetch = feed.fetches.first else {
            guard let error else { return }
            warn("no hot keys from \(backend.endpoint): \(error)")
            return close(backend, because: error)
        }
        guard let millisLeft = fetch.millisLeft else {
            // After an error the copy is expired from the start.
            fetch.millisLeft =
                error == nil ? Decimal.parse(frame.extracting(1..<frame.byteCount - 2)) ?? 0 : 0
            return
        }
        guard let terms = fetch.terms else {
            return fetch.terms = CopyTerms(reply: frame, askedAt: fetch.sentAt)
        }
        feed.fetches.removeFirst()
        let isMissing = frame.byte(at: 0) == UInt8(ascii: "_")
        // Under `stampede-prefix` the node decides who gets a miss. The key may have gone since it stated the terms.
        let needsNode =
            error != nil
            || isMissing && (terms.readsUntil != .max || millisLeft != -2 || terms.freshUntil == .max)
        if !needsNode { hot.hits += fetch.readers.count }
        for request in exchange(&fetch.readers, with: []) {
            if needsNode {
                dispatch(request)
            } else if isMissing {
                complete(request) { $0.null() }
            } else {
                complete(request, bytes: frame)
            }
        }
        guard let entry = hot.keys[fetch.checksum], entry.fetch === fetch else { return }
        (entry.fetch, entry.copy) = (nil, nil)
        guard error == nil, frame.byteCount <= HotCopies.valueBytesMax,
            hot.byteCount + frame.byteCount <= HotCopies.bytesMax
        else { return entry.nextFetch = now.advanced(byMillis: 1000) }
        let millis = millisLeft < 0 ? HotCopies.ageMillisMax : min(UInt64(millisLeft), HotCopies.ageMillisMax)
        entry.copy = CopiedKey.Copy(
            reply: isMissing ? nil : frame.copied(), feed: feed,
            version: fetch.version, end: fetch.sentAt.advanced(byMillis: millis),
            terms: needsNode ? CopyTerms(readsUntil: .min, freshUntil: .min) : terms,
            expiry: millisLeft < 0 ? nil : fetch.sentAt.millis + min(millisLeft, 1 << 60))
        // The next copy arrives before this one is too old.
        entry.nextFetch = fetch.sentAt.advanced(byMillis: HotCopies.ageMillisMax * 3 / 4)
    }

    private func receivePush(_ strings: [[UInt8]], _ feed: HotKeyFeed, _ hot: HotCopies) {
        switch String(decoding: strings.first ?? [], as: UTF8.self) {
        case "subscribe": feed.isSubscribed = true
        case "invalidate":
            let named = strings.dropFirst().map { Slot.checksum($0.span.raw) }
            for entry in named.isEmpty ? Array(hot.keys.values) : named.compactMap({ hot.keys[$0] }) {
                (entry.copy, entry.fetch, entry.nextFetch) = (nil, nil, .past)
            }
        case "message":
            // A key that is mostly written would only be fetched again and again.
            guard strings.count == 3, let news = HotKey(announcement: strings[2]), news.database == 0,
                news.writeRate <= news.rate / 2
            else { return }
            let (key, until) = (news.key, now.advanced(byMillis: HotCopies.hotMillis))
            let checksum = Slot.checksum(key.span.raw)
            if let entry = hot.keys[checksum] {
                if entry.key == key { entry.hotUntil = until }
            } else if hot.keys.count < HotCopies.keysMax {
                hot.keys[checksum] = CopiedKey(key, hotUntil: until)
            }
        default: break
        }
    }

    /// The bulk strings of a frame, at any depth.
    private static func strings(in frame: RawSpan) -> [[UInt8]] {
        var (strings, offset) = ([[UInt8]](), 0)
        while offset < frame.byteCount, case .element(let element) = ReplyElement.read(frame, at: offset) {
            if frame.byte(at: offset) == UInt8(ascii: "$") {
                strings.append(frame.extracting(element.payload).copied())
            }
            offset = element.end
        }
        return strings
    }
}
