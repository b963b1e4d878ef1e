import Wire

/// A key that was drawn from a node.
struct SampledKey {
    /// Its first 256 bytes; nil if the user may not read it.
    var name: [UInt8]?
    var bytes: Int
    var expires: Bool
    /// How many keys it stands for.
    var weight: Double
    /// Its core had so few keys that all were taken.
    var isCertain = false
    var database = 0
    var node = NodeAddress(host: "", port: 0)
    /// The beginning of a string that could be compressed; empty if it was not fetched.
    var value: [UInt8]?
}

/// Draws keys from a node, or from every primary of its cluster, with MEMORY SAMPLE.
struct KeySampler {
    let client: AdminClient

    /// From each core at a time, which takes it a fraction of a millisecond.
    private static let keysPerCall = 250
    private static let valueBytesPerCall = 1 << 20

    /// The node itself outside cluster mode.
    func primaries(around node: NodeAddress) throws -> [NodeAddress] {
        let info = TopSample(info: NodeState.fields(of: try client.run(["INFO"], on: node)))
        guard info.info["proxy_epoch"] == nil else {
            throw AdminError("\(node): this is a proxy; give the address of one of its nodes")
        }
        guard info.isClustered else { return [node] }
        let view = try client.view(from: node)
        client.expect(view, seed: node)
        return view.members.filter { $0.primaryID == nil && $0.slotCount > 0 }
            .map { $0.id == view.myself.id ? node : $0.address }.sorted()
    }

    /// As many keys as tell as much as `count` that are drawn evenly. That takes more where a few cores hold most keys.
    /// - Parameter valueBytes: about so much of their values comes with them.
    func sample(_ count: Int, valueBytes: Int, from node: NodeAddress) throws -> [SampledKey] {
        var (keys, calls, valueBytesLeft) = ([SampledKey](), 0, valueBytes)
        var (sum, squares) = (0.0, 0.0)
        let each = min(count, Self.keysPerCall)
        repeat {
            let drawn = try draw(each, valueBytes: min(valueBytesLeft, Self.valueBytesPerCall), from: node)
            valueBytesLeft = max(0, drawn.reduce(valueBytesLeft) { $0 - ($1.value?.count ?? 0) })
            calls += 1
            // Cores that have given all their keys would give the same again.
            keys += drawn.filter { calls == 1 || $0.weight > 1 }
            for key in drawn where key.weight > 1 {
                (sum, squares) = (sum + key.weight, squares + key.weight * key.weight)
            }
        } while squares > 0 && sum * sum / squares < Double(count) && calls * each < count
        for index in keys.indices {
            keys[index].isCertain = keys[index].weight == 1
            if keys[index].weight > 1 { keys[index].weight /= Double(calls) }
        }
        return keys
    }

    private func draw(_ count: Int, valueBytes: Int, from node: NodeAddress) throws -> [SampledKey] {
        let reply = try client.request(
            ["MEMORY", "SAMPLE", String(count), "VALUES", String(valueBytes)], on: node)
        if case .error(let text) = reply {
            throw AdminError("\(node): MEMORY SAMPLE failed: \(String(decoding: text, as: UTF8.self))")
        }
        let unexpected = AdminError("\(node): unexpected reply to MEMORY SAMPLE")
        guard case .array(let rows) = reply else { throw unexpected }
        return try rows.map { row in
            guard case .array(let cells) = row, cells.count >= 5, case .integer(let database) = cells[1],
                case .integer(let bytes) = cells[2], case .integer(let millis) = cells[3],
                case .bulk(let text) = cells[4], let weight = Double(String(decoding: text, as: UTF8.self)),
                (1...1e15).contains(weight)
            else { throw unexpected }
            var key = SampledKey(
                bytes: Int(bytes), expires: millis >= 0, weight: weight, database: Int(database), node: node)
            if case .bulk(let name) = cells[0] { key.name = name }
            if cells.count > 5, case .bulk(let value) = cells[5] { key.value = value }
            return key
        }
    }
}
