import CacheTables
import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Wire

extension Connection.Flags {
    /// `CLIENT TRACKING` is on: `CachingState.trackers` has its options.
    static let tracking = Connection.Flags(rawValue: 1 << 36)
}

/// A tracking client. Lives on the core of its connection.
struct Tracker {
    var options: TrackingOptions
    /// The connection that `options.redirect` names.
    var target: ClientAddress?
    var isRedirectBroken = false
    /// `CLIENT CACHING` applies to the next command or transaction.
    var hasCachingChoice = false
    /// Valid while a reply is awaited. The commands before `CLIENT TRACKING` are not known.
    var unansweredKeys = UnansweredKeys.anyKey

    var tracksReads: Bool {
        options.mode != .broadcast && hasCachingChoice == (options.mode == .optIn)
    }
}

/// Reads on their way to the owner of their keys. Filled by one core until its turn ends, then read by the other.
final class TrackedReads: @unchecked Sendable {
    var reads: [(key: [UInt8], client: ClientAddress)] = []
}

// A key is entered into its owner's table before the read is sent, by mail that arrives no later than the read. So no change
// after the read is missed. One just before it causes a needless invalidation, which still follows the reply.
extension CoreState {
    /// Before a command of a tracking client is routed.
    mutating func beginTrackedCommand(_ index: Int, _ call: borrowing Call, _ profile: CommandProfile) {
        let socket = connections[index].socket
        // The invalidations of a pipeline's writes precede the replies to its later reads.
        dispatchInvalidations()
        if caching.held[socket] != nil { sendHeldInvalidations(to: socket) }
        guard var tracker = caching.trackers.removeValue(forKey: socket) else { return }
        if tracker.hasCachingChoice, call.command != .exec, !call.flags.contains(.holdsKeys) {
            tracker.hasCachingChoice = connections[index].lastCommand.spec?.id == .client
        }
        tracker.unansweredKeys.beginCommand(isAlone: connections[index].order.isEmpty)
        // EXEC's last replies may be awaited after it has ended, and nothing may come between them.
        if call.flags.contains(.holdsKeys) || call.command.runsScript
            || profile.isForEveryShard && profile.flags.contains(.write)
        {
            tracker.unansweredKeys = .anyKey
        } else if !profile.flags.contains([.blocking, .write]) {
            for key in call.keyIndices { tracker.unansweredKeys.insert(call.arguments[key].copied()) }
        }
        caching.trackers[socket] = tracker
        let client = ClientAddress(socket, on: id)
        shard.observation.author = client
        // A read that follows a write must not be entered ahead of that write.
        guard flags(of: call.command, profile, call.arguments)?.contains(.readonly) == true else {
            return caching.openReads = [:]
        }
        // A script's reads are entered when it makes them.
        guard tracker.tracksReads, profile.route != .connection else { return }
        track(call, profile, for: client)
    }

    /// On any core, before it routes a read for the client.
    mutating func track(_ call: borrowing Call, _ profile: CommandProfile, for client: ClientAddress) {
        for index in call.keyIndices {
            let (key, owner) = (call.arguments[index].copied(), owner(of: call.arguments[index]))
            guard owner != id else {
                remember(key, for: client)
                continue
            }
            if caching.openReads[owner] == nil {
                let mail = TrackedReads()
                caching.openReads[owner] = mail
                caching.hasWork = true
                tell(owner) { state in
                    for read in mail.reads { state.remember(read.key, for: read.client) }
                }
            }
            caching.openReads[owner]?.reads.append((key, client))
        }
    }

    private mutating func remember(_ key: [UInt8], for client: ClientAddress) {
        let hash = shard.hash(key.span.raw).rawValue
        shard.observation.tracking.remember(key, hash: hash, for: client)
    }

    /// An MSET on several cores is answered before its keyspace events are made, but its invalidations must not come that late.
    mutating func reportPairs(of call: borrowing Call) {
        guard shard.observation.isActive else { return }
        for index in call.keyIndices { shard.noteChange(of: call.arguments[index], in: call.database.number) }
    }

    /// For NOLOOP: the writes until `endAttribution` are this client's.
    @inline(__always)
    mutating func attributeWrites(to socket: SocketID, on core: CoreID) {
        if shard.observation.isActive { shard.observation.author = ClientAddress(socket, on: core) }
    }

    @inline(__always)
    mutating func attributeWrites(to asker: Asker, on core: CoreID) {
        guard shard.observation.isActive, case .connection(let socket, _) = asker else { return }
        attributeWrites(to: socket, on: core)
    }

    @inline(__always)
    mutating func endAttribution() { shard.observation.author = nil }
}
