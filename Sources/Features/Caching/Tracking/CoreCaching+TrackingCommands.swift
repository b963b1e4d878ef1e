import CacheTables
import Commands
import Hooks
import Wire

/// What a valid CLIENT TRACKING asks for. Node finds the target of a REDIRECT, calls `setTracking` and replies.
package struct TrackingChange {
    /// Nil for OFF.
    package let options: TrackingOptions?
}

extension CoreCaching {
    /// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO. Returns nil if it has written the reply.
    package mutating func perform(
        _ command: SubcommandID, _ arguments: Arguments, of client: ClientID, reply: inout ReplyWriter
    ) -> TrackingChange? {
        switch command {
        case .clientTracking: return parseTracking(arguments, of: client, reply: &reply)
        case .clientCaching: chooseCaching(arguments, of: client, reply: &reply)
        case .clientGetRedir: reply.integer(redirect(of: client))
        default: writeTrackingInfo(of: client, to: &reply)
        }
        return nil
    }

    /// CLIENT TRACKING ON | OFF [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]
    private func parseTracking(_ arguments: Arguments, of client: ClientID, reply: inout ReplyWriter)
        -> TrackingChange?
    {
        var words: [[UInt8]] = []
        for argument in 2..<arguments.count { words.append(arguments[argument].copied()) }
        do throws(TrackingOptions.Refusal) {
            return TrackingChange(
                options: try TrackingOptions.parse(words, current: trackers[client]?.options))
        } catch {
            reply.error(error.text)
            return nil
        }
    }

    /// CLIENT GETREDIR: -1 without tracking, 0 without REDIRECT.
    package func redirect(of client: ClientID) -> Int { Int(trackers[client]?.options.redirect ?? -1) }

    /// CLIENT CACHING YES | NO
    private mutating func chooseCaching(_ arguments: Arguments, of client: ClientID, reply: inout ReplyWriter)
    {
        guard let mode = trackers[client]?.options.mode else {
            return reply.error(
                "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
            )
        }
        let isYes = arguments[2].spells("yes")
        guard isYes || arguments[2].spells("no") else { return reply.syntaxError() }
        guard mode == (isYes ? .optIn : .optOut) else {
            let (word, needed) = isYes ? ("YES", "OPTIN") : ("NO", "OPTOUT")
            return reply.error(
                "ERR CLIENT CACHING \(word) is only valid when tracking is enabled in \(needed) mode.")
        }
        trackers[client]?.hasCachingChoice = true
        reply.ok()
    }

    /// CLIENT TRACKINGINFO
    private func writeTrackingInfo(of client: ClientID, to reply: inout ReplyWriter) {
        let tracker = trackers[client]
        let (mode, hasChoice) = (tracker?.options.mode, tracker?.hasCachingChoice == true)
        let flags: KeyValuePairs<String, Bool> = [
            "off": tracker == nil, "on": tracker != nil, "bcast": mode == .broadcast, "optin": mode == .optIn,
            "caching-yes": mode == .optIn && hasChoice, "optout": mode == .optOut,
            "caching-no": mode == .optOut && hasChoice, "noloop": tracker?.options.skipsOwnWrites == true,
            "broken_redirect": tracker?.isRedirectBroken == true,
        ]
        let (set, prefixes) = (flags.filter { $0.value }, tracker?.options.prefixes ?? [])
        reply.map(3)
        reply.bulk("flags" as StaticString)
        reply.set(set.count)
        for flag in set { reply.bulk(flag.key) }
        reply.bulk("redirect" as StaticString)
        reply.integer(redirect(of: client))
        reply.bulk("prefixes" as StaticString)
        reply.array(prefixes.count)
        for prefix in prefixes { reply.bulk(prefix.span.raw) }
    }
}
