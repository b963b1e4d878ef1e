import CacheTables
import Commands
import Hooks
import Keyspace
import Wire

/// A tracking client. Lives on the core of its connection.
package final class Tracker {
    package let options: TrackingOptions
    /// The connection that `options.redirect` names.
    let target: ClientAddress?
    var isRedirectBroken = false
    /// `CLIENT CACHING` applies to the next command or transaction.
    var hasCachingChoice = false
    /// Valid while a reply is awaited. The commands before `CLIENT TRACKING` are not known.
    var unansweredKeys = UnansweredKeys()
    /// Tells it from the earlier trackers of its connection.
    let serial: Int
    /// How many cores have yet to confirm its options.
    var unawareCores: Int

    init(options: TrackingOptions, target: ClientAddress?, serial: Int, unawareCores: Int) {
        (self.options, self.target, self.serial, self.unawareCores) = (options, target, serial, unawareCores)
        unansweredKeys.insertAnyKey()
    }

    /// Until then its commands must travel as mail: a borrowed shard may have left its core before the options arrived.
    package var isKnownToAllCores: Bool { unawareCores == 0 }

    /// Notes the keys of a command whose reply may come later.
    package func awaitReply(to command: CommandID, _ arguments: Arguments, _ profile: CommandProfile) {
        guard !command.runsScript, !profile.writesEveryShard else { return unansweredKeys.insertAnyKey() }
        for key in command.keyIndices(in: arguments) { unansweredKeys.insert(arguments[key]) }
    }

    /// A blocked command has run. The keys that it waited for were changed before that; the others, by the command itself.
    package func awaitReply(toServed command: CommandID, _ arguments: Arguments, after wait: Wait) {
        for key in command.keyIndices(in: arguments) where !wait.keys.contains(key) {
            unansweredKeys.insert(arguments[key])
        }
    }

    package var tracksReads: Bool {
        options.mode != .broadcast && hasCachingChoice == (options.mode == .optIn)
    }

    /// Its flags in `CLIENT LIST`.
    package var letters: String {
        "t" + (isRedirectBroken ? "R" : "") + (options.mode == .broadcast ? "B" : "")
    }
}

/// Reads on their way to the owner of their keys. Filled by one core until its turn ends, then read by the other.
package final class TrackedReads: @unchecked Sendable {
    var keys = KeyLog()
    var clients: [ClientAddress] = []
}

// A key is entered into its owner's table by the read's own hop, or by mail that arrives no later than the read. So no change
// after the read is missed. One just before it causes a needless invalidation, which still follows the reply.
extension CoreCaching {
    /// Turns tracking on for a client, changes its options, or with nil turns it off. Node puts a fence behind the messages.
    package mutating func setTracking(
        _ options: TrackingOptions?, target: ClientAddress?, of client: ClientID, on shard: inout Shard
    ) {
        trackerSerial += 1
        trackers[client] = options.map {
            Tracker(options: $0, target: target, serial: trackerSerial, unawareCores: coreCount - 1)
        }
        // Later reads are entered behind this mail.
        closeReads()
        let address = ClientAddress(client, on: id)
        sendToOtherCores(.setTracking(options, of: address, serial: trackerSerial))
        setOptions(options, of: address, on: &shard)
    }

    mutating func setOptions(_ options: TrackingOptions?, of client: ClientAddress, on shard: inout Shard) {
        shard.observation.tracking.setOptions(options, of: client)
        pacing.listenerCount = shard.observation.tracking.listenerCount
        shard.updateObservation()
        hasWork = true
    }

    /// Before a command of a tracking client is routed. Returns whether its keys are to be passed to `track`.
    ///
    /// - Parameters:
    ///   - isRead: the command, or its subcommand, has the flag `readonly`.
    ///   - isAlone: all earlier commands of the client have been answered.
    ///   - previous: the client's command before this one.
    package mutating func beginCommand(
        _ call: borrowing Call, _ profile: CommandProfile, of client: ClientID, isRead: Bool, isAlone: Bool,
        previous: @autoclosure () -> CommandID?, on shard: inout Shard
    ) -> Bool {
        guard let tracker = trackers[client] else { return false }
        if tracker.hasCachingChoice, call.command != .exec, !call.flags.contains(.holdsKeys) {
            tracker.hasCachingChoice = previous() == .client
        }
        tracker.unansweredKeys.beginCommand(isAlone: isAlone)
        // EXEC's last replies may be awaited after it has ended, and nothing may come between them.
        if call.flags.contains(.holdsKeys) {
            tracker.unansweredKeys.insertAnyKey()
        } else if !profile.flags.contains([.blocking, .write]) {
            tracker.awaitReply(to: call.command, call.arguments, profile)
        }
        shard.observation.author = ClientAddress(client, on: id)
        if !isRead { closeReads() }
        // A script's reads are entered when it makes them.
        return isRead && tracker.tracksReads && profile.route != .connection
    }

    /// The same for an EXEC whose commands are sent to their owners. Each is then passed to the tracker's `awaitReply`.
    package mutating func beginExec(of client: ClientID, isAlone: Bool) -> Tracker? {
        closeReads()
        let tracker = trackers[client]
        tracker?.unansweredKeys.beginCommand(isAlone: isAlone)
        return tracker
    }

    /// On any core, before it routes a read of the key for the client.
    package mutating func track(
        _ key: RawSpan, owner: CoreID, for client: ClientAddress, on shard: inout Shard
    ) {
        guard owner != id else { return shard.remember(key, for: client) }
        let mail = openReads[owner.index] ?? beginReads(for: owner)
        mail.keys.append(key)
        mail.clients.append(client)
    }

    private mutating func beginReads(for owner: CoreID) -> TrackedReads {
        let mail = TrackedReads()
        openReads[owner.index] = mail
        hasWork = true
        actions.append(.send(.reads(mail), to: owner))
        return mail
    }

    /// Later reads go into new mail. Called before a write, since a read that follows it must not be entered ahead of it.
    package mutating func closeReads() { if !openReads.isEmpty { openReads = FlatMap() } }
}

extension Shard {
    /// The client is told of the next change to the key.
    package mutating func remember(_ key: RawSpan, for client: ClientAddress) {
        let hash = hash(key)
        observation.tracking.remember(key, hash: hash.rawValue, for: client)
        trackTags(of: key, hash)
    }

    /// The same for the keys of a read by `observation.author`.
    package mutating func rememberKeys(of call: borrowing Call) {
        guard let client = observation.author else { return }
        for key in call.keyIndices { remember(call.arguments[key], for: client) }
    }
}

extension CommandProfile {
    /// A write that never blocks.
    package var isPlainWrite: Bool { flags.intersection([.write, .blocking]) == .write }

    /// FLUSHALL, SWAPDB and the like.
    var writesEveryShard: Bool {
        if case .everyShard = route { flags.contains(.write) } else { false }
    }
}
