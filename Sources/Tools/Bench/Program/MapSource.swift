import ClusterAdmin
import Reactor
import Wire

/// Where the map of endpoints comes from: one server, or CLUSTER SLOTS of any server of a cluster. Main thread only.
struct MapSource {
    private let options: BenchOptions
    private var cluster: KnownCluster

    /// How long a server may take to answer at the start, and when a run waits for the answer.
    private static var patienceSeconds: Int { 5 }
    private static var renewalPatienceSeconds: Int { 1 }

    init(_ options: BenchOptions) {
        self.options = options
        cluster = KnownCluster(seeds: [NodeAddress(host: options.host, port: options.port)])
    }

    private var seed: NodeAddress { NodeAddress(host: options.host, port: options.port) }

    /// The map that a run starts with.
    mutating func first() throws(OptionError) -> RunBoard.Map {
        if let path = options.socket {
            let only = SlotTable(only: NodeAddress(host: path, port: 0))
            return RunBoard.Map(table: only, addresses: [try Self.local(path)])
        }
        guard options.cluster else {
            return RunBoard.Map(table: SlotTable(only: seed), addresses: [try Self.address(seed)])
        }
        return try Self.map(try ask(seed, seconds: Self.patienceSeconds))
    }

    /// The map as it is now: of the server that was named, or of any other that was known. With those that ASK named.
    mutating func again(knowing known: RunBoard.Map, asked: Set<NodeAddress>) -> RunBoard.Map? {
        for endpoint in [seed] + known.table.endpoints {
            guard var table = try? ask(endpoint, seconds: Self.renewalPatienceSeconds) else { continue }
            table.add(asked)
            if let map = try? Self.map(table) { return map }
        }
        return nil
    }

    /// A table with the addresses of its servers.
    static func map(_ table: SlotTable) throws(OptionError) -> RunBoard.Map {
        var addresses: [RemoteAddress] = []
        for endpoint in table.endpoints { addresses.append(try address(endpoint)) }
        return RunBoard.Map(table: table, addresses: addresses)
    }

    private mutating func ask(_ endpoint: NodeAddress, seconds: Int) throws(OptionError) -> SlotTable {
        let client = AdminClient(
            user: options.user, password: options.password, tls: options.security, timeoutSeconds: seconds)
        let reply: Reply
        do { reply = try client.request(["CLUSTER", "SLOTS"], on: endpoint) } catch {
            throw OptionError("\(error)")
        }
        if case .error(let text) = reply {
            throw OptionError("\(endpoint): \(String(decoding: text, as: UTF8.self))")
        }
        guard let listing = ClusterSlots(reply, asked: endpoint.host), !listing.ranges.isEmpty else {
            throw OptionError("\(endpoint): invalid reply to CLUSTER SLOTS")
        }
        guard cluster.accepts(listing.nodeIDs, from: endpoint) else {
            throw OptionError("\(endpoint): \(KnownCluster.refusal)")
        }
        return SlotTable(listing)
    }

    static func address(_ endpoint: NodeAddress) throws(OptionError) -> RemoteAddress {
        do throws(RemoteAddress.Failure) {
            return try RemoteAddress(host: endpoint.host, port: endpoint.port)
        } catch {
            throw OptionError(error.description)
        }
    }

    private static func local(_ path: String) throws(OptionError) -> RemoteAddress {
        do throws(RemoteAddress.Failure) {
            return try RemoteAddress(path: path)
        } catch {
            throw OptionError(error.description)
        }
    }
}
