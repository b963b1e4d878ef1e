import Etcd
import Memcached
import Wire

/// A Memcached client's listing of all keys, which goes through the primaries page by page.
struct ProxyListing {
    /// Those that are not finished.
    var primaries: ArraySlice<ClusterTopology.Member>
    var listing: KeyListing
    /// A node's error, which ends it.
    var failure: [UInt8]?
}

extension Router {
    /// `MCSTATS metadump | cachedump limit`. It stays the client's next request until its last page has come, and pages are fetched
    /// as fast as the client reads them.
    func listKeys(_ arguments: Arguments, of client: Client) -> Bool {
        guard let translator = client.memcached, client.pending.isEmpty else { return false }
        guard let fresh = KeyListing(arguments) else { return refuse(client, "ERR syntax error") }
        if translator.listing == nil, let isRouted = checkMap(for: client) { return isRouted }
        let state = translator.listing ?? ProxyListing(primaries: map.primaries[...], listing: fresh)
        guard let node = state.primaries.first, state.listing.keysLeft > 0, state.failure == nil else {
            translator.listing = nil
            if let failure = state.failure {
                answer(client, bytes: failure.span.raw)
            } else {
                answer(client) { $0.bulk(KeyListing.end) }
            }
            return true
        }
        guard client.outputBytes < Client.backlogBytesMax else {
            client.awaitsSend = true
            return false
        }
        let part = makeRequest(for: client)
        part.command.append(texts: state.listing.pageRequest)
        (part.state.isRepeatable, part.details.node) = (true, node)
        let merge = ReplyMerge.custom { replies, out in
            var (state, lines) = (state, [UInt8]())
            if case .bulk(let page)? = replies.first.flatMap({ ReplyMerge.value($0[...]) }),
                let text = state.listing.take(page: page)
            {
                lines = text
                if state.listing.cursor == 0 { state.primaries.removeFirst() }
            } else if let reply = replies.first {
                state.failure = reply
            } else {
                // The node has left without slots.
                state.primaries.removeFirst()
            }
            translator.listing = state
            out.bulk(bytes: lines)
            return true
        }
        start([part], merge, Access(key: nil, isWrite: false), of: client)
        return false
    }
}
