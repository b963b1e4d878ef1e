import Access
import CommandSpecs
import Configuration
import Hooks
import Reactor
import Wire

/// The connections that one core keeps beyond `maxclients`. Lives on that core.
///
/// A new connection does not say who it is, so it first waits: it may log in and introduce itself, and its first other command
/// decides. Nobody can sit on the reserve, because each kind has its own places and a newcomer displaces the least active holder.
/// Only replicas and clients of the Unix socket are never displaced.
package struct ClientReserve {
    package enum Verdict: Equatable {
        /// The request runs, and the connection still waits.
        case waits
        /// The request runs, and the connection has a place. Whoever had it before must be closed.
        case holds(displaced: ClientID?)
        case refused
    }

    private enum Kind {
        case waiting
        /// Came over the Unix socket and has logged in, and may run any command.
        case local
        /// May run the commands that inspect and administer the node.
        case administrator
        /// Another node: a replica, a region link, the source of a slot migration, or the sender of a tag invalidation.
        case peer
    }

    private struct Place {
        let client: ClientID
        var kind: Kind
        /// For a connection that waits, when that ends; else when it was last active. The earliest is displaced first.
        var time: Instant
        var greetingsLeft = 16
        var isReplica = false
        var isLocal = false
    }

    /// How long a connection may wait without a word, and after each greeting. The core looks once a second.
    private static let silenceMillis: UInt64 = 500
    private static let pauseMillis: UInt64 = 1000
    private static let greetingBytesMax = 32 << 10

    /// Places of each kind on this core. Twice as many connections may wait.
    private let share: Int
    private var places: [Place] = []

    /// - Parameter size: `maxclients-reserve`.
    package init(size: Int = 0, coreCount: Int = 1) {
        share = size == 0 ? 0 : max(2, (size + coreCount - 1) / coreCount)
    }

    /// The most connections that this core keeps.
    package var capacity: Int { 5 * share }

    package var clients: [ClientID] { places.map(\.client) }

    /// A connection has come to a full node.
    package mutating func enter(_ client: ClientID, isLocal: Bool, at now: Instant) -> Verdict {
        guard share > 0 else { return .refused }
        let end = now.advanced(byMillis: Self.silenceMillis)
        places.append(Place(client: client, kind: .waiting, time: end, isLocal: isLocal))
        return .waits
    }

    /// The connection that has to go because too many wait. Asked after `enter`, and never the one that has just come.
    /// Those of the Unix socket go last.
    package var surplus: ClientID? {
        guard count(of: .waiting) > 2 * share else { return nil }
        return places.dropLast().filter { $0.kind == .waiting }
            .min { $0.isLocal == $1.isLocal ? $0.time < $1.time : $1.isLocal }?.client
    }

    package mutating func remove(_ client: ClientID) { places.removeAll { $0.client == client } }

    /// The connection has become a replica's.
    package mutating func keep(replica client: ClientID) {
        if let index = index(of: client) { places[index].isReplica = true }
    }

    /// Before each request of a connection in the reserve.
    /// - Parameter user: nil if the connection has yet to log in.
    package mutating func judge(
        _ command: CommandID?, _ arguments: Arguments, of client: ClientID, as user: User?, at now: Instant
    ) -> Verdict {
        guard let index = index(of: client) else { return .refused }
        if takesLocalPlace(index, as: user) { return give(.local, to: index, at: now) }
        let (held, wanted) = (places[index].kind, Self.kind(needing: command, arguments, as: user))
        if held == .local || held == .peer || held == .administrator && (wanted == held || wanted == .waiting)
        {
            places[index].time = now
            return .holds(displaced: nil)
        }
        guard let wanted else { return .refused }
        guard wanted == .waiting else { return give(wanted, to: index, at: now) }
        places[index].greetingsLeft -= 1
        places[index].time = now.advanced(byMillis: Self.pauseMillis)
        return places[index].greetingsLeft >= 0 && arguments.bytes.byteCount <= Self.greetingBytesMax
            ? .waits : .refused
    }

    /// Once a second, for each connection. An administrator who has given a password and then pauses gets a place that is free.
    package mutating func review(_ client: ClientID, as user: User?, at now: Instant) -> Verdict {
        guard let index = index(of: client) else { return .refused }
        if takesLocalPlace(index, as: user) { return give(.local, to: index, at: now) }
        // It has logged in as somebody else, or its user has lost the right.
        if places[index].kind == .administrator, user?.isAdministrator != true { return .refused }
        guard places[index].kind == .waiting else { return .holds(displaced: nil) }
        guard now >= places[index].time else { return .waits }
        guard let user, user.isAdministrator, !user.needsNoPassword, count(of: .administrator) < share else {
            return .refused
        }
        return give(.administrator, to: index, at: now)
    }

    private func takesLocalPlace(_ index: Int, as user: User?) -> Bool {
        places[index].isLocal && places[index].kind == .waiting && user != nil && count(of: .local) < share
    }

    private mutating func give(_ kind: Kind, to index: Int, at now: Instant) -> Verdict {
        var displaced: ClientID?
        if count(of: kind) >= share {
            displaced = places.filter { $0.kind == kind && !$0.isReplica }.min { $0.time < $1.time }?.client
            guard displaced != nil else { return .refused }
        }
        (places[index].kind, places[index].time) = (kind, now)
        return .holds(displaced: displaced)
    }

    private func index(of client: ClientID) -> Int? { places.firstIndex { $0.client == client } }

    private func count(of kind: Kind) -> Int { places.count { $0.kind == kind } }

    /// The place that a request needs: `.waiting` for a greeting, and nil if the reserve has none for it.
    private static func kind(needing command: CommandID?, _ arguments: Arguments, as user: User?) -> Kind? {
        guard let command else { return arguments.count == 0 ? .waiting : nil }
        let subcommand = command.isContainer ? CommandTable.namedSubcommand(of: command, arguments) : nil
        switch (command, subcommand) {
        case (.ping, _), (.auth, _), (.hello, _), (.quit, _), (.select, _), (.replconf, _),
            (_, .clientSetName),
            (_, .clientSetInfo), (_, .clientCapa):
            return .waiting
        // A replica asks these to learn whether it may follow this node.
        case (.info, _) where user?.isAdministrator == false,
            (_, .clusterMyID) where user?.isAdministrator == false:
            return user?.mayRun(.psync) == true ? .waiting : nil
        case (.psync, _), (.sync, _), (.tagApply, _), (_, .regionHello), (_, .clusterSyncSlots):
            return user.flatMap { $0.check(command, arguments) == nil ? .peer : nil }
        default:
            let administers =
                reports.contains(command) || CommandTable.profile(of: command).flags.contains(.admin)
            return administers && user?.isAdministrator == true ? .administrator : nil
        }
    }

    /// What an operator needs besides the commands with the flag `admin`.
    private static let reports: Set<CommandID> = [
        .acl, .client, .cluster, .command, .commandlog, .config, .dbsize, .echo, .function, .hotkeys, .info,
        .lastsave, .latency, .memory, .region, .role, .script, .slowlog, .time,
    ]
}

extension User {
    /// It can do something about a full node.
    fileprivate var isAdministrator: Bool { mayRun(.configSet) || mayRun(.clientKill) }
}

extension Settings {
    /// Files that the connections beyond `maxclients` take at most.
    package func reserveDescriptors(coreCount: Int) -> UInt {
        UInt(ClientReserve(size: clientReserve, coreCount: coreCount).capacity * coreCount)
    }
}
