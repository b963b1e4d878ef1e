import CacheTables
import Commands
import Keyspace
import Reactor
import Wire

// CLIENT TRACKING and its relatives.
extension CoreState {
    mutating func performTracking(_ index: Int, _ command: SubcommandID, _ call: borrowing Call) -> Progress {
        switch command {
        case .clientTracking: return clientTracking(index, call)
        case .clientCaching: clientCaching(index, call)
        case .clientGetRedir: connections[index].reply.integer(redirect(of: index))
        default: writeTrackingInfo(index)
        }
        return .goOn
    }

    /// -1 without tracking, 0 without REDIRECT.
    func redirect(of index: Int) -> Int { Int(tracker(of: index)?.options.redirect ?? -1) }

    /// The letters in `CLIENT LIST`.
    func trackingLetters(of index: Int) -> String {
        guard let tracker = tracker(of: index) else { return "" }
        return "t" + (tracker.isRedirectBroken ? "R" : "") + (tracker.options.mode == .broadcast ? "B" : "")
    }

    func tracker(of index: Int) -> Tracker? {
        connections[index].flags.contains(.tracking) ? caching.trackers[connections[index].socket] : nil
    }

    /// CLIENT TRACKING ON | OFF [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]
    private mutating func clientTracking(_ index: Int, _ call: borrowing Call) -> Progress {
        var words: [[UInt8]] = []
        for argument in 2..<call.arguments.count { words.append(call.arguments[argument].copied()) }
        let options: TrackingOptions?
        do throws(TrackingOptions.Refusal) {
            options = try TrackingOptions.parse(words, current: tracker(of: index)?.options)
        } catch {
            connections[index].reply.error(error.text)
            return .goOn
        }
        guard let options, options.redirect != 0 else {
            setTracking(options, target: nil, of: index)
            connections[index].reply.ok()
            return .goOn
        }
        let socket = connections[index].socket
        return askAllCores(slot: index) { state in
            state.addresses(ofClient: UInt64(options.redirect))
        } finish: { state, found, reply in
            guard let target = found.joined().first else {
                return reply.error(TrackingOptions.missingTarget.text)
            }
            if state.isCurrent(socket) { state.setTracking(options, target: target, of: index) }
            reply.ok()
        }
    }

    private func addresses(ofClient wanted: UInt64) -> [ClientAddress] {
        for index in 0..<connections.count
        where connections[index].id == wanted && connections[index].flags.contains(.open)
            && connections[index].flags.isDisjoint(with: [.closing, .replicationLink, .memcached])
        {
            return [ClientAddress(connections[index].socket, on: id)]
        }
        return []
    }

    mutating func setTracking(_ options: TrackingOptions?, target: ClientAddress?, of index: Int) {
        let socket = connections[index].socket
        caching.trackers[socket] = options.map { Tracker(options: $0, target: target) }
        connections[index].flags.remove(.tracking)
        if options != nil { connections[index].flags.insert(.tracking) }
        // Every core knows before any write that follows the reply; later reads are entered behind this mail.
        if coreCount > 1 { office.needsFence = true }
        caching.openReads = [:]
        let client = ClientAddress(socket, on: id)
        onEveryCore { state in
            state.shard.observation.tracking.setOptions(options, of: client)
            state.shard.updateObservation()
            state.caching.hasWork = true
        }
    }

    /// CLIENT CACHING YES | NO
    private mutating func clientCaching(_ index: Int, _ call: borrowing Call) {
        guard let mode = tracker(of: index)?.options.mode else {
            return connections[index].reply.error(
                "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
            )
        }
        let isYes = call.arguments[2].spells("yes")
        guard isYes || call.arguments[2].spells("no") else { return connections[index].reply.syntaxError() }
        guard mode == (isYes ? .optIn : .optOut) else {
            let (word, needed) = isYes ? ("YES", "OPTIN") : ("NO", "OPTOUT")
            return connections[index].reply.error(
                "ERR CLIENT CACHING \(word) is only valid when tracking is enabled in \(needed) mode.")
        }
        caching.trackers[connections[index].socket]?.hasCachingChoice = true
        connections[index].reply.ok()
    }

    /// CLIENT TRACKINGINFO
    private mutating func writeTrackingInfo(_ index: Int) {
        let tracker = tracker(of: index)
        let (mode, hasChoice) = (tracker?.options.mode, tracker?.hasCachingChoice == true)
        let flags: KeyValuePairs<String, Bool> = [
            "off": tracker == nil, "on": tracker != nil, "bcast": mode == .broadcast, "optin": mode == .optIn,
            "caching-yes": mode == .optIn && hasChoice, "optout": mode == .optOut,
            "caching-no": mode == .optOut && hasChoice, "noloop": tracker?.options.skipsOwnWrites == true,
            "broken_redirect": tracker?.isRedirectBroken == true,
        ]
        let (set, prefixes, redirect) = (
            flags.filter { $0.value }, tracker?.options.prefixes ?? [], redirect(of: index)
        )
        connections[index].reply.map(3)
        connections[index].reply.bulk("flags" as StaticString)
        connections[index].reply.set(set.count)
        for flag in set { connections[index].reply.bulk(flag.key) }
        connections[index].reply.bulk("redirect" as StaticString)
        connections[index].reply.integer(redirect)
        connections[index].reply.bulk("prefixes" as StaticString)
        connections[index].reply.array(prefixes.count)
        for prefix in prefixes { connections[index].reply.bulk(prefix.span.raw) }
    }
}
