import Access
import BasicContainers
import Commands
import Configuration
import Hooks
import Links
import PubSub
import Reactor
import Service
import Wire

extension Connection.Flags {
    /// Its user may not do everything, so each request is checked.
    static var restricted: Self { Self(.restricted) }
    /// The users changed while its transaction was executing; it takes the change at the end.
    static var staleUser: Self { Self(.staleUser) }
}

// Which user a connection has, and the check of its requests. On the connection's core.
//
// `restricted` is one of the flags that the dispatcher tests anyway, so an unrestricted user pays nothing.
extension CoreState {
    /// The user whose permissions hold for a connection.
    func user(of index: ConnectionIndex) -> User {
        isPrimaryLink(index) ? .unrestricted : connections[index].user ?? tuning.access.users.defaultUser
    }

    /// Protected mode is on, and the default user has no password.
    var admitsLoopbackOnly: Bool { entryRules.isProtected && entryRules.users.defaultUser.needsNoPassword }

    /// A transaction's changes to these count only once it has ended.
    var entryRules: NodeChange.EntryRules { control.change.rulesBefore ?? NodeChange.EntryRules(tuning) }

    private func users(for index: ConnectionIndex) -> UserTable {
        isChangingNode(index) ? tuning.access.users : entryRules.users
    }

    // MARK: Logging in

    /// For a new or reset connection: the default user, logged in if that needs no password.
    mutating func logOut(_ index: ConnectionIndex) {
        let users = users(for: index)
        assign(users.defaultUser, to: index)
        connections[index].flags.remove(.authenticated)
        if users.anonymousUser != nil { connections[index].flags.insert(.authenticated) }
    }

    /// AUTH, and HELLO's option. Returns false if the login failed; that has been answered and logged.
    mutating func logIn(_ index: ConnectionIndex, name: [UInt8], password: [UInt8]) -> Bool {
        let users = users(for: index)
        let guest = connections[index].flags.contains(.memcached) ? users.guest(named: name) : nil
        guard let user = guest ?? users.authenticate(name: name, password: password) else {
            recordDenial(
                .failedLogin, user: String(decoding: name, as: UTF8.self), context: logContext(index),
                client: clientDescription(index))
            connections[index].reply.error(Denial.failedLogin.error)
            return false
        }
        assign(user, to: index)
        connections[index].flags.insert(.authenticated)
        return true
    }

    private mutating func assign(_ user: User, to index: ConnectionIndex) {
        // The default user is not retained, nor a restricted one: all cores would count references on one cache line.
        connections[index].user = !user.isUnrestricted ? User(copying: user) : user.isDefault ? nil : user
        connections[index].flags.subtract([.restricted, .staleUser])
        if !user.isUnrestricted { connections[index].flags.insert(.restricted) }
    }

    // MARK: Checking

    /// Whether the connection's user may make a request. `refuseIfDenied` answers and logs one that it may not.
    @inline(never)
    func isPermitted(_ index: ConnectionIndex, _ command: CommandID, _ arguments: Arguments) -> Bool {
        user(of: index).check(command, arguments, database: connections[index].database.number) == nil
    }

    /// Answers a request that the connection's user may not make; nil if it may.
    mutating func refuseIfDenied(_ index: ConnectionIndex, _ command: CommandID?, _ arguments: Arguments)
        -> Progress?
    {
        let flags = connections[index].flags
        // The Memcached port turns what it answers itself into PING, and ignores the reply.
        guard flags.contains(.authenticated), let command, command != .ping || !flags.contains(.memcached)
        else { return nil }
        let user = user(of: index)
        guard let denial = user.check(command, arguments, database: connections[index].database.number) else {
            return nil
        }
        let subcommand = command.isContainer ? CommandTable.namedSubcommand(of: command, arguments) : nil
        let statIndex = subcommand.map { StatIndex($0) } ?? StatIndex(command)
        connections[index].lastCommand = statIndex
        recordDenial(
            denial, user: user.name, context: logContext(index), client: clientDescription(index))
        if flags.contains(.replicaLink) {
            // A reply would land in the replication stream.
            requestClose(connections[index].socket)
            return .stopAfter
        }
        var error = denial.error
        if flags.contains(.executing) {
            error = denial.transactionError
        } else if command == .exec {
            forgetTransaction(index)
            error = Refusal.discarded(error)
        } else if flags.contains(.inTransaction) {
            connections[index].transaction?.hasErrors = true
        }
        return reject(index, statIndex) { $0.error(error) }
    }

    /// Whether a queued command has been forbidden since, or may be by a SELECT. EXEC then takes the path that checks each command again.
    func hasLostPermissions(_ index: ConnectionIndex, for transaction: Transaction) -> Bool {
        connections[index].flags.contains(.restricted)
            && (user(of: index).limitsDatabases || Self.denies(user(of: index), transaction.commands.body))
    }

    private static func denies(_ user: User, _ queued: borrowing HopBatch.Body) -> Bool {
        queued.requests.contains { user.check($0.command, queued.arguments(of: $0)) != nil }
    }

    /// Adds to the ACL log.
    func recordDenial(_ denial: Denial, user: String, context: AccessLog.Context, client: String) {
        node.admin.record(
            denial, user: user, context: context, client: client, entriesMax: tuning.access.logEntriesMax)
    }

    /// Whether `enable-debug-command` or `enable-protected-configs` admits this client.
    func isAdmitted(_ index: ConnectionIndex, by admission: Settings.Admission) -> Bool {
        switch admission {
        case .no: false
        case .yes: true
        case .local:
            connections[index].flags.contains(.unixSocket)
                || SocketAddress.isLoopback(peerOf: connections[index].descriptor)
        }
    }

    private func logContext(_ index: ConnectionIndex) -> AccessLog.Context {
        connections[index].flags.contains(anyOf: [.inTransaction, .executing]) ? .multi : .toplevel
    }

    // MARK: Changes

    /// Takes the node's current users, and applies them to this core's connections.
    /// - Parameter asker: the connection that made the change, if it is one of this core's.
    mutating func adoptUsers(asker: SocketID = .none) {
        let old = tuning.access.users
        tuning.access.users = node.configuration.withLock { $0.users }
        applyUsers(after: old, asker: asker)
    }

    /// Applies the core's users to its connections, if they are newer than `old`.
    mutating func applyUsers(after old: UserTable, asker: SocketID = .none) {
        guard tuning.access.users.version != old.version else { return }
        for index in connections.indices
        where connections[index].flags.contains(.open) && !isPrimaryLink(index) {
            let isAsker = connections[index].socket == asker
            if connections[index].flags.contains(.executing), !isAsker {
                // A transaction runs as a whole, with the permissions that it began with.
                connections[index].user = connections[index].user ?? old.defaultUser
                connections[index].flags.insert(.staleUser)
            } else {
                refreshUser(index, awaitsReply: isAsker)
            }
        }
    }

    /// Gives a connection its user's current permissions. Closes it if the user is gone or may not keep a subscription.
    mutating func refreshUser(_ index: ConnectionIndex, awaitsReply: Bool) {
        let users = users(for: index)
        guard let user = users.current(connections[index].user ?? users.defaultUser) else {
            return closeForAccess(index, afterReply: awaitsReply)
        }
        assign(user, to: index)
        if users.anonymousUser != nil { connections[index].flags.insert(.authenticated) }
        let socket = connections[index].socket
        if let waiter = blocking.waiters[socket], let error = revocation(of: waiter) {
            endWait(of: socket, .error(error))
        }
        if connections[index].flags.contains(.subscribed), !maySubscribe(user, index) {
            endSubscriptions(of: index)
            closeForAccess(index, afterReply: awaitsReply)
        }
    }

    /// The error that ends a blocking command which its user may no longer run.
    func revocation(of waiter: Waiter) -> String? {
        let index = waiter.socket.index
        guard connections[index].flags.contains(.restricted) else { return nil }
        let request = waiter.request
        return user(of: index).check(waiter.command, request.arguments, database: waiter.database.number)?
            .error
    }

    private mutating func closeForAccess(_ index: ConnectionIndex, afterReply: Bool) {
        if afterReply {
            closeAfterReply(index)
        } else {
            requestClose(connections[index].socket)
        }
    }

    private func maySubscribe(_ user: User, _ index: ConnectionIndex) -> Bool {
        for kind in SubscriptionKind.allCases {
            for name in pubsub.subscriptions.names(kind, of: index)
            where !user.mayAccess(channel: name.span.raw, isPattern: kind == .pattern) {
                return false
            }
        }
        return true
    }
}
