import Access
import Buffers
import Caching
import Commands
import Hooks
import PubSub
import Reactor
import Service
import Wire

// Which user a connection has, and the check of its requests. On the connection's core.
//
// `restricted` is one of the flags that the dispatcher tests anyway, so an unrestricted user pays nothing.
extension CoreState {
    /// Protected mode is on, and the default user has no password.
    var admitsLoopbackOnly: Bool { entryRules.isProtected && entryRules.users.defaultUser.needsNoPassword }

    /// A transaction's changes to these count only once it has ended.
    var entryRules: NodeChange.EntryRules { control.change.rulesBefore ?? NodeChange.EntryRules(base.tuning) }

    package func users(for index: ConnectionIndex) -> UserTable {
        isChangingNode(index) ? base.tuning.access.users : entryRules.users
    }

    // MARK: Logging in and out

    /// `tls-auth-clients-user`: a new connection becomes the first enabled user that its certificate names, or else stays `default`.
    mutating func logIn(_ index: ConnectionIndex, byCertificate certificate: CertificateNames) {
        let names =
            base.tuning.tls.userField == .uri ? certificate.uris : certificate.commonName.map { [$0] } ?? []
        let users = users(for: index)
        if let user = names.compactMap({ users[$0] }).first(where: \.isEnabled) {
            clients.connections[index].become(user, isLogin: true)
        } else if let name = names.last {
            clients.recordDenial(
                .unknownCertificate, user: String(decoding: name, as: UTF8.self), context: .toplevel,
                client: clientDescription(index), base)
        }
    }

    /// For a new or reset connection: the default user, logged in if that needs no password.
    package mutating func logOut(_ index: ConnectionIndex) {
        let users = users(for: index)
        clients.connections[index].logOut(among: users)
    }

    // MARK: Checking

    /// Answers a request that the connection's user may not make; nil if it may.
    mutating func refuseIfDenied(_ index: ConnectionIndex, _ command: CommandID?, _ arguments: Arguments)
        -> Progress?
    {
        let flags = clients.connections[index].flags
        // The Memcached port turns what it answers itself into PING, and ignores the reply.
        guard flags.contains(.authenticated), let command, command != .ping || !flags.contains(.memcached)
        else { return nil }
        // The right to REGION HELLO includes the brackets of a link's transactions.
        if flags.contains(.regionLink), command == .multi || command == .exec { return nil }
        let user = clients.user(of: index, base)
        guard
            let denial = user.check(command, arguments, database: clients.connections[index].database.number)
        else {
            return nil
        }
        let subcommand = command.isContainer ? CommandTable.namedSubcommand(of: command, arguments) : nil
        let statIndex = subcommand.map { StatIndex($0) } ?? StatIndex(command)
        clients.connections[index].lastCommand = statIndex
        clients.recordDenial(
            denial, user: user.name, context: clients.logContext(index), client: clientDescription(index),
            base)
        if flags.contains(.replicaLink) {
            // A reply would land in the replication stream.
            requestClose(clients.connections[index].socket)
            return .stopAfter
        }
        var error = denial.error
        if flags.contains(.executing) {
            error = denial.transactionError
        } else if command == .exec {
            forgetTransaction(index)
            error = Refusal.discarded(error)
        } else if flags.contains(.inTransaction) {
            clients.connections[index].failedToQueue()
        } else if command == .multi, flags.contains(.shared) {
            // The proxy has told its client that the commands which follow are queued.
            beginTransaction(index)
            clients.connections[index].failedToQueue()
        }
        return reject(index, statIndex) { $0.error(error) }
    }

    /// Executes the narrower form of an allowed request, if it has one for the connection's user.
    mutating func executeNarrowed(_ request: PendingRequest, _ arguments: Arguments) -> Progress? {
        let index = request.connection
        guard let command = request.command, clients.connections[index].flags.contains(.authenticated),
            let words = clients.user(of: index, base).narrowed(
                command, arguments, database: clients.connections[index].database.number)
        else { return nil }
        let copy = RequestCopy(words: words)
        return execute(request, copy.arguments)
    }

    // MARK: Changes

    /// Takes the node's current users, and applies them to this core's connections.
    /// - Parameter asker: the connection that made the change, if it is one of this core's.
    package mutating func adoptUsers(asker: SocketID = .none) {
        let old = base.tuning.access.users
        base.tuning.access.users = base.node.configuration.withLock { $0.users }
        applyUsers(after: old, asker: asker)
    }

    /// Applies the core's users to its connections, if they are newer than `old`.
    package mutating func applyUsers(after old: UserTable, asker: SocketID = .none) {
        guard base.tuning.access.users.version != old.version else { return }
        for index in clients.connections.indices
        where clients.connections[index].flags.contains(.open) && !clients.isPrimaryLink(index) {
            let isAsker = clients.connections[index].socket == asker
            if clients.connections[index].flags.contains(.executing), !isAsker {
                clients.connections[index].keepUser(of: old)
            } else {
                refreshUser(index, awaitsReply: isAsker)
            }
        }
    }

    /// Gives a connection its user's current permissions. Closes it if the user is gone or may not keep a subscription.
    mutating func refreshUser(_ index: ConnectionIndex, awaitsReply: Bool) {
        let users = users(for: index)
        guard let user = users.current(clients.connections[index].user ?? users.defaultUser) else {
            return closeForAccess(index, afterReply: awaitsReply)
        }
        clients.connections[index].become(user, isLogin: users.anonymousUser != nil)
        endRevokedWaits(of: index)
        if clients.connections[index].flags.contains(.subscribed), !maySubscribe(user, index) {
            endSubscriptions(of: index)
            closeForAccess(index, afterReply: awaitsReply)
        }
    }

    private mutating func closeForAccess(_ index: ConnectionIndex, afterReply: Bool) {
        if afterReply {
            clients.closeAfterReply(index)
        } else {
            requestClose(clients.connections[index].socket)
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

// Waiting requests whose user has lost the permission. A wait is checked when the users change, which ends it at once. One that another core
// keeps is checked again when its reply comes, since a write may have overtaken the message that was to end it.
extension CoreState {
    /// After a change of the connection's user.
    mutating func endRevokedWaits(of index: ConnectionIndex) {
        guard clients.connections[index].flags.contains(.restricted) else { return }
        let socket = clients.connections[index].socket
        if let waiter = blocking.waiters[socket], let error = clients.revocation(of: waiter, base) {
            endWait(of: socket, .error(error))
        }
        // It must not inherit a lease either.
        if let request = caching.awaitedLeaseRequest(of: socket),
            !clients.isPermitted(index, .leaseGet, request.arguments, base)
        {
            _ = cutLeaseWaitShort(index)
        }
        if hasRevokedRead(socket) {
            caching.endReadWaits(of: socket, isClosed: false)
            performCachingActions()
            clients.addToFlushList(index)
        }
    }

    /// Takes over the reply to a `LEASE.GET` that may have waited, if its user must not see it.
    @inline(never)
    mutating func refusesLeaseReply(in body: borrowing HopBatch.Body) -> Bool {
        let request = body.requests[0]
        guard case .connection(let socket, let ticket) = request.asker, clients.isCurrent(socket),
            clients.connections[socket.index].flags.contains(.restricted)
        else { return false }
        let call = body.call(of: request, at: base.now, base.tuning)
        guard CoreCaching.waitMillis(of: call) != nil,
            let error = clients.revocation(
                of: .leaseGet, call.arguments, in: call.database.number, by: socket.index, base)
        else { return false }
        if body.hasPins, let pinned = body.pins(at: 0) { own.endPins(of: pinned, &base) }
        if case .array(let parts)? = try? Reply(body.reply(0)), case .integer(let token)? = parts.last {
            let owner = base.owner(of: call.arguments[1])
            caching.actions.append(.send(.releaseLease(call.leaseName, token: token), to: owner))
            performCachingActions()
        }
        var reply = ReplyWriter()
        reply.error(error)
        fulfil(socket, ticket: ticket, with: reply.buffer.bytes)
        return true
    }

    /// The reply to the repeat of a read under `stampede-prefix`. If the read is no longer allowed, it keeps its miss.
    mutating func takeRepeat(_ reply: RawSpan, _ number: UInt32, of socket: SocketID) {
        let isAwaited =
            hasRevokedRead(socket)
            ? caching.abandonRepeat(reply, number, of: socket)
            : caching.receiveRepeat(reply, number, of: socket, at: base.instant)
        if isAwaited { settleReplies(socket.index) }
    }

    private func hasRevokedRead(_ socket: SocketID) -> Bool {
        guard clients.isCurrent(socket), clients.connections[socket.index].flags.contains(.restricted),
            let read = caching.repeatedRead(of: socket)
        else { return false }
        let call = read.call(at: base.now)
        let database = call.database.number
        return clients.revocation(of: read.origin, call.arguments, in: database, by: socket.index, base)
            != nil
            || !clients.user(of: socket.index, base).mayFill(call.arguments[1], in: database)
    }
}
