import CommandSpecs
import Wire

/// A PUBSUB subcommand that every core with subscribers has to answer.
package enum SubscriptionQuery: Sendable {
    /// NUMSUB, SHARDNUMSUB
    case counts(of: [[UInt8]], SubscriptionKind)
    /// CHANNELS, SHARDCHANNELS
    case names(matching: [UInt8]?, SubscriptionKind)

    /// One core's answer.
    package struct Answer: Sendable {
        fileprivate var counts: [Int] = []
        fileprivate var names: [[UInt8]] = []
    }

    /// Returns nil if it has written the reply itself.
    package static func parse(
        _ command: SubcommandID, _ arguments: Arguments, directory: SubscriptionDirectory,
        reply: inout ReplyWriter
    ) -> SubscriptionQuery? {
        let names = arguments.names(from: 2)
        let kind: SubscriptionKind =
            command == .pubsubShardChannels || command == .pubsubShardNumSub ? .shardChannel : .channel
        switch command {
        case .pubsubNumPat: reply.integer(directory.nameCount(.pattern))
        case .pubsubHelp: CommandReply.help(of: .pubsub, reply: &reply)
        case .pubsubNumSub, .pubsubShardNumSub: return .counts(of: names, kind)
        case _ where names.count > 1:
            reply.error(
                "ERR unknown subcommand or wrong number of arguments for '", quoting: arguments[1],
                "'. Try PUBSUB HELP.")
        default: return .names(matching: names.first, kind)
        }
        return nil
    }

    package func answer(from subscriptions: Subscriptions) -> Answer {
        switch self {
        case .counts(let names, let kind):
            Answer(counts: names.map { subscriptions.clients(of: $0, kind).count })
        case .names(let pattern, let kind): Answer(names: subscriptions.names(kind, matching: pattern))
        }
    }

    package func write(_ answers: [Answer], to reply: inout ReplyWriter) {
        switch self {
        case .counts(let names, _):
            reply.array(2 * names.count)
            for (place, name) in names.enumerated() {
                reply.bulk(name.span.raw)
                reply.integer(answers.reduce(0) { $0 + $1.counts[place] })
            }
        case .names:
            let all = Set(answers.lazy.flatMap(\.names))
            reply.array(all.count)
            for name in all { reply.bulk(name.span.raw) }
        }
    }
}

extension Subscriptions {
    /// For NUMPAT on a core port.
    package var patternCount: Int { names(.pattern, matching: nil).count }
}
