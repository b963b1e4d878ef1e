import Admin
import Commands
import Hooks
import Keyspace
import Memcached
import Reactor
import Wire

extension CoreState {
    /// A `KeyListing`. For a Memcached client it stays the next request until its last page has come, so a client that does not read
    /// holds it up like any other request.
    mutating func listKeys(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let client = connections[index].memcached
        guard let listing = client?.listing ?? KeyListing(call.arguments),
            client != nil || call.arguments.count == 4
        else {
            connections[index].reply.error("ERR syntax error" as StaticString)
            return .goOn
        }
        if let resumed = client?.listing, resumed.cursor == 0 || resumed.keysLeft == 0 {
            client?.listing = nil
            connections[index].reply.bulk(KeyListing.end)
            return .goOn
        }
        let (socket, cores) = (connections[index].socket, UInt64(coreCount))
        let (visibility, tracksIdleTime) = (visibility(to: socket), !call.flags.contains(.tracksFrequency))
        let (core, waiting) = (listing.cursor % cores, awaitCores(index))
        collect(on: [CoreID(Int(core))], for: waiting) { state in
            listing.page(
                of: state.shard, from: listing.cursor / cores, tracksIdleTime: tracksIdleTime, at: state.now
            ) {
                visibility.reveals($0, in: 0)
            }
        } then: { state, pages in
            let (lines, cursor) = pages[0]
            let next = cursor != 0 ? cursor * cores + core : (core + 1) % cores
            var text = Array("\(next)\n".utf8) + lines
            if state.isCurrent(socket), let client = state.connections[socket.index].memcached {
                var listing = listing
                listing.advance(over: lines, to: next)
                (client.listing, text) = (listing, lines)
            }
            state.answer(waiting) { $1.bulk(text.span.raw) }
        }
        return client == nil ? .stopAfter : .stopBefore
    }
}
