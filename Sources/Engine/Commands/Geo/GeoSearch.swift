import Keyspace
import Wire

/// GEOSEARCH, GEOSEARCHSTORE and the GEORADIUS commands. The search runs on the source's shard; only its matches travel.
struct GeoSearch: SpanningCommand {
    private let query: GeoQuery

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        query = try GeoQuery(call)
        // Only the keys that were routed, locked and checked against the ACL may be used.
        let (keys, source, last) = (call.keyIndices, query.source, query.destination ?? query.source)
        guard keys.contains(source), keys.contains(last), keys.allSatisfy({ $0 == source || $0 == last })
        else { throw .syntax }
    }

    /// The commands that cannot store.
    static func run(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let search = try GeoSearch(call, version: reply.version)
        let found = try search.find(call, on: &shard)
        if let refusal = search.query.refusal {
            reply.error(refusal)
        } else {
            search.write(found, reply: &reply)
        }
    }

    func read(_ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records)
        throws(CommandError) -> GeoMatches
    {
        index == query.source ? try find(call, on: &shard) : GeoMatches()
    }

    private func find(_ call: borrowing Call, on shard: inout Shard) throws(CommandError) -> GeoMatches {
        let found = try shard.readCollection(.sortedSet, call, key: query.source)
        guard found.exists, query.refusal == nil else { return GeoMatches() }
        let set = shard.view(of: found)
        let center: GeoPoint
        switch query.center {
        case .point(let point): center = point
        case .member(let argument):
            guard let score = set.score(of: call.arguments[argument]) else {
                throw .message("ERR could not decode requested zset member")
            }
            center = GeoPoint(score: score)
        }
        return GeoWalk.search(set, query, around: center)
    }

    mutating func decide(_ call: borrowing Call, _ pieces: Pieces<GeoMatches>, reply: inout ReplyWriter)
        throws(CommandError)
        -> Decision
    {
        let found = try pieces.all().first { !$0.matches.isEmpty } ?? GeoMatches()
        if let refusal = query.refusal {
            reply.error(refusal)
            return .done
        }
        guard let destination = query.destination else {
            write(found, reply: &reply)
            return .done
        }
        reply.integer(found.matches.count)
        var image = CollectionImage(kind: .sortedSet)
        let names = found.names
        for match in found.matches {
            image.append(
                names.span.raw.extracting(match.name),
                score: query.storesDistances ? match.meters / query.metersPerUnit : match.score)
        }
        let write = KeyWrite.replacing(destination, of: call) { [image] call, shard throws(CommandError) in
            let key = call.arguments[destination]
            let existed = shard.find(call, key: destination, .peek) != nil
            guard
                shard.store(image, key, shard.hash(key), in: call.database, expiry: .clear, at: call.now)
                    == .stored
            else {
                throw .outOfMemory
            }
            if image.count > 0 {
                let event: StaticString =
                    call.command == .geosearchstore ? "geosearchstore" : "georadiusstore"
                shard.notify(event, .sortedSet, call, key: destination)
            } else if existed {
                shard.notify("del", .generic, call, key: destination)
            }
        }
        return .write([write])
    }

    private func write(_ found: GeoMatches, reply: inout ReplyWriter) {
        let extras = (query.withDistance ? 1 : 0) + (query.withHash ? 1 : 0) + (query.withCoordinates ? 1 : 0)
        let names = found.names
        reply.array(found.matches.count)
        for match in found.matches where !reply.isOverLimit {
            if extras > 0 { reply.array(1 + extras) }
            reply.bulk(names.span.raw.extracting(match.name))
            if query.withDistance { reply.distance(match.meters / query.metersPerUnit) }
            if query.withHash { reply.integer(Int64(match.score)) }
            if query.withCoordinates { reply.coordinates(GeoPoint(score: match.score)) }
        }
    }
}
