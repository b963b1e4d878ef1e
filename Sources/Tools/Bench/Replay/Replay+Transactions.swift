import Wire

// The state of a recorded client's connection. A recording does not show that a client has left, and its address may be used again.
extension Replay {
    /// A server shows a transaction's commands and its EXEC within moments.
    private static var transactionMicrosMax: UInt64 { 1_000_000 }

    mutating func begin(at number: Int, before first: ReplayRequest, of client: ReplayClient) {
        insert("MULTI", at: number, like: first, of: client)
        client.queuedRules = []
    }

    /// Returns the rules for its replies; nil if the client has no transaction.
    mutating func endTransaction(of client: ReplayClient) -> [ReplyRule]? {
        guard let rules = client.queuedRules.take() else { return nil }
        client.multis.removeFirst()
        transactions.removeAll { $0.client === client }
        return rules
    }

    /// Commands whose EXEC does not come were behind the MULTI of a client that had left, and have to run all the same.
    /// False if the line of this time has to wait for that.
    mutating func endAbandonedTransactions(before micros: UInt64) -> Bool {
        while let (client, began) = transactions.first, micros > began,
            micros - began > Self.transactionMicrosMax
        {
            guard !compares || unsettled == 0 || hasEnded else { return false }
            var request = ReplayRequest(
                kind: .plain, due: now, endpoint: client.tracks[0].endpoint ?? primaries[0])
            request.isQueued = true
            let number = client.multis[0].line
            let rules = endTransaction(of: client) ?? []
            insert("EXEC", at: number, like: request, rule: .each(rules), of: client)
            endWatches(of: client, except: request.endpoint)
            lastClient = client
        }
        return true
    }

    /// - Parameter done: the endpoint that has just got a command which ends its watches. In a cluster, other nodes may have some too.
    mutating func endWatches(of client: ReplayClient, except done: Int?) {
        for endpoint in exchange(&client.watched, with: []) where endpoint != done {
            let request = ReplayRequest(kind: .plain, due: now, endpoint: endpoint)
            insert("UNWATCH", at: recording.lineNumber, like: request, of: client)
        }
    }

    /// After a RESET or QUIT.
    mutating func forgetState(of address: UInt64) {
        if let client = clientsByName[address], client.queuedRules == nil {
            client.multis = []
            endWatches(of: client, except: nil)
        }
        guard let listener = clientsByName[address &+ 1], listener.isQuiet else { return }
        listener.hasSubscribed = false
        for track in listener.tracks { for connection in track.connections.values { close(connection) } }
    }

    /// Adds a command without arguments that has no line at this place.
    private mutating func insert(
        _ word: String, at number: Int, like model: ReplayRequest, rule: ReplyRule = .exact,
        of client: ReplayClient
    ) {
        let (bytes, ranges) = (Array(word.utf8), [ArgumentRange(offset: 0, length: UInt32(word.count))])
        let arguments = Arguments(bytes: bytes.span.raw, ranges: ranges.span)
        var request = model
        (request.kind, request.line, request.command) = (.plain, number, commands.find(arguments))
        (request.keyCount, request.script) = (0, nil)
        add(request, arguments, rule: rule, of: client)
    }
}
