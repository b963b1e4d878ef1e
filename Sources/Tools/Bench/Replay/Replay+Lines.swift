import Commands
import Reactor
import Wire

// From a recorded line to the requests of its client.
extension Replay {
    private static var uncertainKeysMax: Int { 1 << 20 }
    private static var sharedScriptsMax: Int { 1000 }

    /// False if the line has to wait: for a connection, or in a comparison for the replies to other clients.
    mutating func take(_ line: borrowing MonitorLine) -> Bool {
        let (ranges, address) = (line.ranges, line.client)
        let words = line.bytes.bytes
        let arguments = Arguments(bytes: words, ranges: ranges.span)
        let (command, isShared) = (commands.find(arguments), line.sender == .unixSocket)
        guard endAbandonedTransactions(before: line.micros) else { return false }
        guard !command.isLeftOut else {
            report.leftOut[command.name, default: 0] += 1
            if command.id == .reset || command.id == .quit, !isShared { forgetState(of: address) }
            return true
        }
        let blocks = command.blocks(arguments)
        // Messages get a connection of their own. So does a wait on a Unix socket, whose clients cannot be told apart.
        let isApart = blocks && isShared && clientsByName[address]?.multis.isEmpty != false
        let name = address &+ (command.subscribes ? 1 : isApart ? 2 : 0)
        if unsettled == 0 { holdsOthers = compares }
        guard !holdsOthers || unsettled == 0 || lastClient?.name == name, let client = client(named: name)
        else {
            return false
        }
        (lastClient, client.lastLine) = (client, recording.lineNumber)
        // Unpaced, other clients would overtake the loading of their scripts, or a flush.
        if command.isForAllShards, command.isWrite, own.speed == nil { holdsOthers = true }
        // A server shows a transaction's commands when EXEC runs them. MULTI waits for those, whose keys say where it goes.
        if command.id == .multi, arguments.count == 1 {
            if client.multis.count < (isShared ? 64 : 1) {
                client.multis.append((recording.lineNumber, line.database))
            }
            return true
        }
        // On a Unix socket, a line in another database is another client's.
        let multi = client.multis.firstIndex {
            !isShared || $0.database == line.database || command.id == .select
        }
        let isQueued = multi != nil || client.queuedRules != nil
        var request = ReplayRequest(
            kind: command.subscribes ? .subscription : blocks && !isQueued ? .blocking : .plain,
            line: recording.lineNumber, command: command, due: own.speed == nil ? now : due,
            database: command.subscribes ? 0 : line.database)
        let keys = command.keyIndices(in: arguments)
        request.keyCount = keys?.count ?? 0
        if command.callsByName, keys != nil { request.script = arguments[1].copied().hashValue }
        request.endpoint =
            (client.queuedRules == nil && isQueued ? client.watched.first : nil) ?? client.tracks[0].endpoint
            ?? primaries[0]
        if options.cluster, client.queuedRules == nil, let keys, !keys.isEmpty {
            request.endpoint = ownerOfSlot[Int(Slot.of(key: arguments[keys[0]]).rawValue)]
        }
        if let multi, client.queuedRules == nil {
            client.multis.swapAt(0, multi)
            begin(at: client.multis[0].line, before: request, of: client)
            transactions.append((client, line.micros))
        }
        var rule = compares ? rule(for: command, keys: keys, arguments) : .exact
        request.isQueued = isQueued
        if command.id == .exec || command.id == .discard {
            if let rules = endTransaction(of: client) { rule = .each(rules) }
        } else if request.isQueued {
            if compares { client.queuedRules?.append(exchange(&rule, with: .exact)) }
        } else if command.id == .watch {
            client.watched.insert(request.endpoint)
        } else if command.subscribes {
            client.hasSubscribed = true
        } else if command.isForAllShards, command.isWrite {
            addForOtherPrimaries(arguments, like: request, of: client)
        } else if options.cluster, command.id == .eval || command.id == .evalRO, keys != nil {
            share(script: arguments[1], like: request, of: client)
        }
        add(request, arguments, rule: rule, of: client)
        if command.id == .exec || command.id == .discard || command.id == .unwatch && !isQueued {
            endWatches(of: client, except: request.endpoint)
        }
        return true
    }

    private mutating func addForOtherPrimaries(
        _ arguments: borrowing Arguments, like request: ReplayRequest, of client: ReplayClient
    ) {
        var copy = request
        copy.command = nil
        for endpoint in primaries where endpoint != request.endpoint {
            copy.endpoint = endpoint
            add(copy, arguments, to: client.tracks[0])
        }
    }

    /// On the source, one EVAL has loaded the script for all keys.
    private mutating func share(script: RawSpan, like request: ReplayRequest, of client: ReplayClient) {
        let bytes = Array("SCRIPTLOAD".utf8) + script.copied()
        guard sharedScripts.count < Self.sharedScriptsMax, sharedScripts.insert(bytes.hashValue).inserted
        else { return }
        let ranges = [0..<6, 6..<10, 10..<bytes.count].map {
            ArgumentRange(offset: UInt32($0.lowerBound), length: UInt32($0.count))
        }
        addForOtherPrimaries(Arguments(bytes: bytes.span.raw, ranges: ranges.span), like: request, of: client)
    }

    mutating func add(
        _ request: ReplayRequest, _ arguments: borrowing Arguments, rule: ReplyRule, of client: ReplayClient
    ) {
        var request = request
        // What WAIT counts depends on the replicas, and on when it is cut.
        if compares, let command = request.command, command.id != .wait, command.id != .waitaof {
            var words: [String] = []
            for index in 0..<(own.showsValues ? min(20, arguments.count) : 0) {
                words.append(Reply.quoted(arguments[index].extracting(first: 201).copied()))
            }
            request.comparison = Comparison(
                command, line: request.line, rule: rule,
                request: own.showsValues ? words.joined(separator: " ") : nil)
        }
        add(request, arguments, to: client.tracks[0])
        guard compares else { return }
        (request.endpoint, request.command) = (0, nil)
        add(request, arguments, to: client.tracks[1])
    }

    private mutating func add(
        _ request: ReplayRequest, _ arguments: borrowing Arguments, to track: ReplayTrack
    ) {
        var request = request
        let start = track.bytes.buffer.count
        track.bytes.array(arguments.count)
        for index in 0..<arguments.count { track.bytes.bulk(arguments[index]) }
        request.byteCount = track.bytes.buffer.count - start
        track.waiting.append(request)
        track.endpoint = request.endpoint
        (unsettled, unsettledBytes) = (unsettled + 1, unsettledBytes + request.byteCount)
        sendWaiting(of: track)
    }

    /// After a write whose result is random, such as SPOP or `XADD *`, the servers have different values for its key.
    private mutating func rule(
        for command: ReplayedCommand, keys: KeyIndices?, _ arguments: borrowing Arguments
    )
        -> ReplyRule
    {
        if command.id == .flushall { uncertainKeys = [] }
        // One node of a cluster answers for its own keys.
        if options.cluster, command.isForAllShards { return .kind }
        if command.id == .sort || command.id == .sortRO, Self.skipsSorting(arguments) {
            return .unordered(width: 1)
        }
        // What ends its wait may be an `XADD *` that has yet to come.
        if command.id == .xread || command.id == .xreadgroup, command.blocks(arguments) { return .shape }
        let isRandom = if case .kind = command.rule { true } else { false }
        guard let keys, isRandom && command.isWrite || !uncertainKeys.isEmpty else { return command.rule }
        var hashes: [Int] = []
        for index in keys { hashes.append(arguments[index].copied().hashValue) }
        let isUncertain = !uncertainKeys.isDisjoint(with: hashes)
        if command.id == .del || command.id == .unlink {
            uncertainKeys.subtract(hashes)
        } else if command.isWrite, isRandom || isUncertain, uncertainKeys.count < Self.uncertainKeysMax {
            uncertainKeys.formUnion(hashes)
        }
        return isUncertain && !isRandom ? .shape : command.rule
    }

    /// With a BY pattern that has no `*`, SORT returns a set's members in any order.
    private static func skipsSorting(_ arguments: borrowing Arguments) -> Bool {
        for index in 2..<max(2, arguments.count - 1) where arguments[index].spells("by") {
            return !arguments[index + 1].copied().contains(UInt8(ascii: "*"))
        }
        return false
    }

    /// A recording does not show when a client leaves. So at the limit, a new one takes the connections of one that is idle, or else
    /// replaces the one that has been quiet for longest. Nil if all that it has looked at are busy.
    private mutating func client(named name: UInt64) -> ReplayClient? {
        if let known = clientsByName[name] { return known }
        var (place, oldestLine, hasBusy): (Int?, Int, Bool) = (nil, .max, false)
        for _ in 0..<(clients.count < options.connections ? 0 : min(64, clients.count)) {
            clientCursor = (clientCursor + 1) % clients.count
            let other = clients[clientCursor]
            if other.isIdle {
                clientsByName[other.name] = nil
                (other.name, clientsByName[name]) = (name, other)
                return other
            }
            if !other.isQuiet {
                hasBusy = true
            } else if other.lastLine < oldestLine {
                (place, oldestLine) = (clientCursor, other.lastLine)
            }
        }
        // A busy one may be idle in a moment.
        guard !hasBusy else { return nil }
        let client = ReplayClient(name: name, sides: compares ? 2 : 1)
        if let place {
            clientsByName[clients[place].name] = nil
            _ = endTransaction(of: clients[place])
            for track in clients[place].tracks {
                if track.isBlocked { cut(track) }
                for connection in track.connections.values { close(connection) }
            }
            report.replacedClients += 1
            clients[place] = client
        } else {
            clients.append(client)
        }
        clientsByName[name] = client
        return client
    }
}
