import Admin
import Commands
import Reactor
import Synchronization
import Wire

/// What every thread may know of a client: for CLIENT LIST and CLIENT KILL, and to find the target of a REDIRECT.
/// Its name and user are current, and the rest is as of its thread's last tick.
struct ClientRecord: Sendable {
    let id: Int
    let addresses: (peer: String, local: String)
    let since: Instant
    let isMemcached: Bool
    /// That of its thread.
    let mailbox: Mailbox
    fileprivate let name: [UInt8]
    fileprivate let user: [UInt8]
    fileprivate let library: (name: [UInt8], version: [UInt8])
    fileprivate let lastCommand: (id: CommandID, subcommand: SubcommandID?)?
    fileprivate let lastInput: Instant
    fileprivate let version: RESPVersion
    fileprivate let subscriptions: (channels: Int, patterns: Int, shardChannels: Int)
    fileprivate let queuedCommands: Int?
    fileprivate let isBlocked: Bool
    fileprivate let readsFromReplicas: Bool
    fileprivate let bytes: (input: Int, output: Int, total: Int)

    init(_ client: Client, mailbox: Mailbox) {
        (id, addresses, since, self.mailbox) = (client.id, client.addresses, client.since, mailbox)
        isMemcached = client.memcached != nil
        (name, user, library) = (
            client.name, client.login.credentials?.user ?? Credentials.defaultUser, client.library
        )
        (lastCommand, lastInput, version) = (client.lastCommand, client.lastInput, client.version)
        let (patterns, shardChannels) = (client.patternSubscriptionCount, client.shardSubscriptionCount)
        subscriptions = (client.subscriptions.count - patterns - shardChannels, patterns, shardChannels)
        (queuedCommands, isBlocked) = (
            client.transaction?.count, client.pending.first?.state.mayBlock == true
        )
        readsFromReplicas = client.readsFromReplicas
        bytes = (client.unparsedBytes, client.unreadBytes, client.totalBytes)
    }

    /// The proxy has no table of users, so a hash of the name stands for one.
    fileprivate static func userID(of name: [UInt8]) -> UInt64 { UInt64(truncatingIfNeeded: name.hashValue) }

    fileprivate func info(at now: Instant) -> ClientInfo {
        func millis(since start: Instant) -> Int64 {
            Int64(max(now, start).nanoseconds(since: start) / 1_000_000)
        }
        let isSubscribed = subscriptions != (0, 0, 0)
        var info = ClientInfo(
            ClientTraits(
                id: UInt64(id), kind: isSubscribed ? .pubsub : .normal, userID: Self.userID(of: user),
                ageSeconds: millis(since: since) / 1000, socket: ClientSocket(addresses: addresses)))
        let states: [(ClientInfo.State, Bool)] = [
            (.subscribed, isSubscribed), (.inTransaction, queuedCommands != nil), (.blocked, isBlocked),
            (.readOnly, readsFromReplicas),
        ]
        info.states = states.filter(\.1).map(\.0)
        (info.name, info.user, info.library, info.version) = (name, user, library, version)
        (info.idleMillis, info.subscriptions, info.queuedCommands) = (
            millis(since: lastInput), subscriptions, queuedCommands
        )
        info.lastCommand = lastCommand.map { id, subcommand in
            (subcommand.map { CommandTable.spec(of: $0) } ?? CommandTable.spec(of: id)).name
        }
        (info.queryBuffer, info.output, info.totalBytes) = (
            (bytes.input, bytes.input), (bytes.output, bytes.output), bytes.total
        )
        return info
    }
}

extension Router {
    /// After a change that other threads must see at once.
    func updateRecord(of client: Client) {
        guard !client.isClosed else { return }
        let record = ClientRecord(client, mailbox: mailbox)
        context.directory.withLock { $0[client.id] = record }
    }

    /// Every tick, and before a listing.
    func updateRecords() {
        context.directory.withLock { records in
            for client in awake.clients where !client.isClosed {
                let load = (client.pending.count, client.outputBytes)
                if client.isRecorded, client.recordedLoad == load { continue }
                (client.isRecorded, client.recordedLoad) = (true, load)
                records[client.id] = ClientRecord(client, mailbox: mailbox)
            }
        }
    }

    /// CLIENT SETINFO. What could break a line of CLIENT LIST is left out.
    func noteLibrary(_ arguments: Arguments, of client: Client) {
        let value = arguments[3].copied().prefix(256).filter { (33...126).contains($0) }
        if arguments[2].spells("lib-name") { client.library.name = value }
        if arguments[2].spells("lib-ver") { client.library.version = value }
        updateRecord(of: client)
    }

    /// CLIENT INFO
    func describe(_ client: Client, _ out: inout ReplyWriter) {
        write([ClientRecord(client, mailbox: mailbox)], of: ClientFilter(id: UInt64(client.id)), &out)
    }

    /// CLIENT LIST
    func listClients(_ arguments: Arguments, for asker: Client, _ out: inout ReplyWriter) {
        guard let (filter, records) = select(arguments, for: asker, &out) else { return }
        write(records, of: filter, &out)
    }

    /// CLIENT KILL. Other threads close their clients before they read more from them.
    func killClients(_ arguments: Arguments, for asker: Client, _ out: inout ReplyWriter) {
        guard let (filter, records) = select(arguments, for: asker, &out) else { return }
        for record in records {
            if record.id == asker.id {
                asker.isQuitting = true
            } else if let client = clients[record.id] {
                close(client)
            } else {
                context.directory.withLock { $0[record.id] = nil }
                post(.kill, to: record)
            }
        }
        filter.write(killed: records.count, to: &out)
    }

    private func select(_ arguments: Arguments, for asker: Client, _ out: inout ReplyWriter) -> (
        ClientFilter, [ClientRecord]
    )? {
        guard let filter = ClientFilter(arguments, userID: ClientRecord.userID, databaseCount: 1, reply: &out)
        else { return nil }
        asker.isRecorded = false
        updateRecords()
        let records = context.directory.withLock { $0 }.values.filter { record in
            let info = record.info(at: now)
            return (record.id != asker.id || !filter.sparesAsker) && filter.matches(info.traits) { info }
        }
        return (filter, records)
    }

    private func write(_ records: [ClientRecord], of filter: ClientFilter, _ out: inout ReplyWriter) {
        let listing = ClientListing<Never>(lines: records.map { .init($0.info(at: now), watched: []) })
        ClientListing.write([[listing]], of: filter, to: &out)
    }
}
