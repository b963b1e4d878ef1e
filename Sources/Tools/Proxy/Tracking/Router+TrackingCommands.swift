import CacheTables
import Commands
import Synchronization
import Wire

extension Router {
    /// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO.
    func controlTracking(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        switch spec.subcommand {
        case .clientTracking:
            // It may close connections that earlier requests use.
            guard client.pending.isEmpty else { return false }
            do throws(TrackingOptions.Refusal) {
                let words = Array(arguments.words.dropFirst(2))
                try setTracking(
                    try TrackingOptions.parse(words, current: client.tracking?.options), of: client)
            } catch {
                return refuse(client, error.text)
            }
        case .clientCaching:
            let word = Self.keyword(arguments[2].copied())
            answer(client) { chooseCaching(word, client.tracking, &$0) }
        case .clientGetRedir: answer(client) { $0.integer(client.tracking?.options.redirect ?? -1) }
        default: answer(client) { writeTrackingInfo(client.tracking, &$0) }
        }
        return true
    }

    private func setTracking(_ wanted: TrackingOptions?, of client: Client) throws(TrackingOptions.Refusal) {
        if let target = wanted?.redirect, target != 0 {
            guard context.directory.withLock({ $0[Int(target)]?.isMemcached }) == false else {
                throw TrackingOptions.missingTarget
            }
        }
        guard wanted != client.tracking?.options else { return answer(client) { $0.ok() } }
        let hadBackends = client.ownBackends.contains { $0.servesTracking }
        client.tracking = nil
        closeTrackingBackends(of: client)
        guard let wanted else { return answer(client) { $0.ok() } }
        let tracking = Tracking(wanted)
        client.tracking = tracking
        // The watching connection would not track what the transaction reads.
        client.watch?.isBroken = true
        // Broadcast mode must see every write that follows the reply. A primary that is down is reported by `loseTracking`.
        tracking.isStarting = true
        let parts = (wanted.mode == .broadcast ? partsForShards([Array("HELLO".utf8)], of: client) : [])
            .filter { $0.details.node?.failed == false }
        let merge = ReplyMerge.custom { _, out in
            tracking.isStarting = false
            out.ok()
            return true
        }
        start(parts, merge, .everything, of: client)
        if hadBackends { invalidateEverything(for: client) }
    }

    private func chooseCaching(_ word: String, _ tracking: Tracking?, _ out: inout ReplyWriter) {
        guard let tracking else {
            return out.error(
                "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
            )
        }
        guard word == "yes" || word == "no" else { return out.error("ERR syntax error") }
        guard tracking.options.mode == (word == "yes" ? .optIn : .optOut) else {
            let needed = word == "yes" ? "OPTIN" : "OPTOUT"
            return out.error(
                "ERR CLIENT CACHING \(word.uppercased()) is only valid when tracking is enabled in \(needed) mode."
            )
        }
        tracking.hasCachingChoice = true
        out.ok()
    }

    private func writeTrackingInfo(_ tracking: Tracking?, _ out: inout ReplyWriter) {
        let (mode, hasChoice) = (tracking?.options.mode, tracking?.hasCachingChoice == true)
        let flags: KeyValuePairs<String, Bool> = [
            "off": tracking == nil, "on": tracking != nil, "bcast": mode == .broadcast,
            "optin": mode == .optIn,
            "caching-yes": mode == .optIn && hasChoice, "optout": mode == .optOut,
            "caching-no": mode == .optOut && hasChoice, "noloop": tracking?.options.skipsOwnWrites == true,
            "broken_redirect": tracking?.isRedirectBroken == true,
        ]
        let (set, prefixes) = (flags.filter { $0.value }, tracking?.options.prefixes ?? [])
        out.map(3)
        out.bulk("flags" as StaticString)
        out.set(set.count)
        for flag in set { out.bulk(flag.key) }
        out.bulk("redirect" as StaticString)
        out.integer(tracking?.options.redirect ?? -1)
        out.bulk("prefixes" as StaticString)
        out.array(prefixes.count)
        for prefix in prefixes { out.bulk(bytes: prefix) }
    }
}
