import CacheTables
import Commands
import Hooks
import Links
import Reactor
import Wire

extension ClusterState {
    /// What becomes of a client's command that invalidates tags.
    package enum TagRoute {
        /// It runs on this node's shards, like any other command.
        case here
        case refuse(String)
        /// Defer the reply and call `spread`.
        case everywhere(TagInvalidation)
    }

    /// The routes must be current.
    package func route(tags command: CommandID, _ arguments: Arguments, isQueued: Bool, at now: Instant)
        -> TagRoute
    {
        guard !isQueued else {
            return .refuse("ERR in cluster mode, tags cannot be invalidated inside a transaction")
        }
        // A shard says what is wrong with it.
        guard let request = TagRequest(command, arguments) else { return .here }
        guard command == .tagApply else { return .everywhere(request.invalidation(arguments)) }
        guard let index = request.slotsIndex else { return .here }
        guard let claim = SlotClaim(arguments[index].text) else { return .refuse("ERR invalid slot ranges") }
        return claim.refusal(by: routes, isLeaseValid: now < routes.leaseEnd).map { .refuse($0) } ?? .here
    }

    /// - Parameter descriptor: of the client's socket; nil for a Unix socket.
    package mutating func spread(
        _ invalidation: TagInvalidation, for reply: PendingClusterReply, clientAt descriptor: Int32?
    ) {
        let message = ClusterMessage.invalidateTags(
            invalidation, reply, ownHost: address(forClientAt: descriptor))
        actions.append(.send(message, to: .first))
    }

    package var isSpreadingTags: Bool { courier?.deadline != nil }

    package mutating func continueSpreadingTags(login: PeerLogin, at now: Instant, links: inout Links) {
        guard let bus, let courier else { return }
        courier.run(bus.machine, login: login, at: Self.millis(of: now), &links, &actions)
    }

    mutating func submit(
        _ invalidation: TagInvalidation, for reply: PendingClusterReply, ownHost: String, at now: Instant
    ) {
        if courier == nil { courier = TagCourier() }
        courier?.submit(invalidation, for: reply, ownHost: ownHost, at: Self.millis(of: now))
    }

    var tagsDeadline: Instant? { courier?.deadline.map { Instant(nanoseconds: UInt64($0) * 1_000_000) } }

    private static func millis(of instant: Instant) -> Int64 { Int64(instant.nanoseconds / 1_000_000) }
}
