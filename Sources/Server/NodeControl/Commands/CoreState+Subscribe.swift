import Commands
import Hooks
import Node
import PubSub

extension CoreState {
    /// SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE
    mutating func subscribe(_ index: ConnectionIndex, _ call: borrowing Call, _ kind: SubscriptionKind) {
        guard clients.connections[index].flags.isDisjoint(with: .replicationLink) else { return }
        pubsub.subscribe(
            index, call.arguments, kind, bytesMax: base.tuning.queryBufferLimit,
            reply: &clients.connections[index].reply)
        updateSubscribedFlag(index)
    }

    /// UNSUBSCRIBE, PUNSUBSCRIBE, SUNSUBSCRIBE
    mutating func unsubscribe(_ index: ConnectionIndex, _ call: borrowing Call, _ kind: SubscriptionKind) {
        pubsub.unsubscribe(index, call.arguments, kind, reply: &clients.connections[index].reply)
        updateSubscribedFlag(index)
    }

    /// PUBSUB
    mutating func reportSubscriptions(
        _ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call
    )
        -> Progress
    {
        let own = clients.endpoint(of: index, base)
        if own != nil, command == .pubsubNumPat {
            clients.connections[index].reply.integer(pubsub.subscriptions.patternCount)
            return .goOn
        }
        let query = SubscriptionQuery.parse(
            command, call.arguments, directory: base.node.subscriptions,
            reply: &clients.connections[index].reply)
        guard let query else { return .goOn }
        let cores = own.map { [$0] } ?? base.node.subscriptions.listeningCores.map { CoreID($0) }
        return askAllCores(for: index, only: cores.isEmpty ? [base.id] : cores) {
            query.answer(from: $0.pubsub.subscriptions)
        } finish: { _, answers, reply in
            query.write(answers, to: &reply)
        }
    }
}
