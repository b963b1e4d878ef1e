import Keyspace
import Wire

/// GEOSEARCH, GEOSEARCHSTORE and the GEORADIUS commands. The search runs on the source's shard; only its matches travel.
struct GeoSearch: SpanningCommand {
    struct Match: Sendable {
        var member: [UInt8]
        var score: Double
        var meters: Double
    }

    private let query: GeoQuery

    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError) {
        query = try GeoQuery(call)
        // Only the keys that were routed, locked and checked against the ACL may be used.
        guard Set(call.keyIndices) == [query.source, query.destination ?? query.source] else { throw .syntax }
    }

    func read(_ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records)
        throws(CommandError)
        -> [Match]
    {
        guard index == query.source else { return [] }
        let found = try shard.readCollection(.sortedSet, call, key: index)
        guard found.exists, query.refusal == nil else { return [] }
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
        var matches: [Match] = []
        let limit = query.takesAny ? query.count ?? .max : .max
        for cell in query.area.cover(around: center) where matches.count < limit {
            let start = set.rank(ofScore: Double(cell.lowerBound), after: false)
            set.forEach(in: start..<set.rank(ofScore: Double(cell.upperBound), after: false)) { element in
                if let meters = query.area.meters(from: center, to: GeoPoint(score: element.score)) {
                    matches.append(Match(member: element.key.copied(), score: element.score, meters: meters))
                }
                return matches.count < limit
            }
        }
        if let order = query.order {
            matches.sort { order == .ascending ? $0.meters < $1.meters : $0.meters > $1.meters }
        }
        return Array(matches.prefix(query.count ?? .max))
    }

    mutating func decide(_ call: borrowing Call, _ pieces: Pieces<[Match]>, reply: inout ReplyWriter)
        throws(CommandError)
        -> Decision
    {
        let matches = try pieces.all().flatMap { $0 }
        if let refusal = query.refusal {
            reply.error(refusal)
            return .done
        }
        guard let destination = query.destination else {
            reply.array(matches.count)
            for match in matches where !reply.isOverLimit { write(match, reply: &reply) }
            return .done
        }
        reply.integer(matches.count)
        var image = CollectionImage(kind: .sortedSet)
        for match in matches {
            let member = match.member
            image.append(
                member.span.raw,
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

    private func write(_ match: Match, reply: inout ReplyWriter) {
        let extras = [query.withDistance, query.withHash, query.withCoordinates].count { $0 }
        if extras > 0 { reply.array(1 + extras) }
        reply.bulk(name: match.member)
        if query.withDistance { reply.bulk(match.meters.fixed(places: 4, dividedBy: query.metersPerUnit)) }
        if query.withHash { reply.integer(Int64(match.score)) }
        if query.withCoordinates { reply.coordinates(GeoPoint(score: match.score)) }
    }
}
