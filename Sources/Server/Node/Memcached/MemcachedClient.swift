import BasicContainers
import Buffers
import CacheTables
import Caching
import Commands
import Hooks
import Memcached
import Reactor
import Wire

/// The protocol state of a connection to `memcached-port`. Lives on the connection's core.
///
/// Input is translated as it arrives and output as it is sent. In between, the connection is a RESP client like any other.
final class MemcachedClient {
    var session: MemcachedSession
    /// How far the listing of keys has come that is its next request.
    var listing: KeyListing?

    init(needsLogin: Bool) { session = MemcachedSession(needsLogin: needsLogin) }
}

extension Core where Ring: ~Copyable {
    @inline(never)
    mutating func receiveMemcached(_ event: Event) {
        let index = event.socket.index
        executeBatch()
        state.queueMemcachedRequests(ring.bytes(of: event.buffer, count: Int(event.count)), index)
        ring.recycle(event.buffer)
        if state.connections[index].carry.isEmpty {
            state.enforceLimits(index)
        } else {
            executeCarried(index)
        }
    }
}

extension CoreState {
    mutating func beginMemcachedSession(_ index: ConnectionIndex) {
        connections[index].flags.insert(.memcached)
        connections[index].memcached = MemcachedClient(
            needsLogin: !connections[index].flags.contains(.authenticated))
    }

    /// A write finds no room under `maxmemory`. A Memcached `set` still goes to its shard, which removes the old value and replies
    /// with the error. Nil for all other commands.
    mutating func removeOverwrittenItem(
        _ index: ConnectionIndex, _ command: CommandID, _ arguments: Arguments
    )
        -> Progress?
    {
        guard !connections[index].flags.contains(.inTransaction),
            Self.removesItemOnFailure(command, arguments)
        else { return nil }
        let profile = commands.profile(of: .mcalter)
        if conditions.contains(.synchronous), let progress = holdReplyForReplicas(index) { return progress }
        let call = Call(
            .mcalter, arguments, hash: shard.hash(arguments[1]), database: connections[index].database,
            now: now,
            flags: callFlags(index))
        return route(index, call, profile)
    }

    private static func storeRequest(_ command: CommandID, _ arguments: Arguments) -> ItemRequest? {
        guard command == .mcstore, arguments.count == 5, arguments[0].spells("mcstore"),
            let verb = ItemVerb(arguments[2])
        else { return nil }
        return try? ItemRequest(verb, options: arguments[3])
    }

    static func removesItemOnFailure(_ command: CommandID, _ arguments: Arguments) -> Bool {
        storeRequest(command, arguments)?.removesOnFailure == true
    }

    static func extendsItem(_ command: CommandID, _ arguments: Arguments) -> Bool {
        let mode = storeRequest(command, arguments)?.mode
        return mode == .append || mode == .prepend
    }

    /// Appends the commands for received bytes to the connection's query buffer.
    fileprivate mutating func queueMemcachedRequests(_ bytes: RawSpan, _ index: ConnectionIndex) {
        guard !connections[index].isLeaving, let client = connections[index].memcached else { return }
        var commands = bufferPool.lend() ?? ByteBuffer()
        client.session.namesLaterKeys = caching.stampedePrefixes.isOn
        client.session.translateRequests(
            bytes, valueBytesMax: tuning.parserLimits.maxBulkLength, into: &commands)
        shard.itemCounts.tooLarge &+= client.session.takeTooLargeCount()
        if connections[index].carry.isEmpty, !commands.isEmpty {
            connections[index].carry = QueryBuffer(commands, from: 0)
        } else {
            if !commands.isEmpty { carry(commands.bytes, for: index) }
            bufferPool.takeBack(commands, bytesMax: tuning.pooledBytesMax)
        }
        let isAuthenticated = connections[index].flags.contains(.authenticated)
        let limit = isAuthenticated ? tuning.queryBufferLimit : CoreTuning.unauthenticatedQueryBufferLimit
        guard client.session.pendingBytes > limit else { return }
        statistics.counters.queryBufferLimitDisconnections += 1
        requestClose(connections[index].socket)
    }

    /// Translates the replies that are about to be sent. False if nothing is left to send (`noreply`).
    @inline(never)
    mutating func translateMemcachedReplies(_ index: ConnectionIndex) -> Bool {
        guard let client = connections[index].memcached else { return true }
        let count = connections[index].inFlight.count
        var buffer =
            count < OutputSize.worthChecking ? bufferPool.lend() ?? ByteBuffer() : lendBuffer(holding: count)
        client.session.translateReplies(connections[index].inFlight.bytes, into: &buffer)
        swap(&buffer, &connections[index].inFlight)
        bufferPool.takeBack(buffer, bytesMax: tuning.pooledBytesMax)
        guard connections[index].inFlight.isEmpty else { return true }
        // The flush list is being walked and is emptied afterwards, so `sent` must not add to it.
        connections[index].flags.insert(.inFlushList)
        sent(connections[index].socket)
        connections[index].flags.remove(.inFlushList)
        closeIfDone(index)
        return false
    }
}
