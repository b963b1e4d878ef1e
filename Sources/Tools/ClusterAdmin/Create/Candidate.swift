import Configuration
import Reactor
import Wire

/// A node that is to join a cluster.
struct Candidate {
    /// Where this program reaches it.
    let address: NodeAddress
    /// Where the other nodes reach it.
    let announced: NodeAddress
    let state: NodeState
    let capacity: SlotPlacement.Primary

    var id: String { state.view.myself.id }

    /// Introduces it to another node. CLUSTER MEET takes no host name; the nodes learn that from each other afterwards.
    func meetCommand() throws -> [String] {
        // A name that only the nodes can look up is replaced by the address at which this program reaches it.
        let found =
            (try? RemoteAddress(host: announced.host, port: announced.port))
            ?? (try? RemoteAddress(host: address.host, port: address.port))
        guard let ip = found?.numericHost else {
            throw AdminError("\(address): cannot resolve the host name \(announced.host)")
        }
        return ["CLUSTER", "MEET", ip, "\(announced.port)", "\(state.view.myself.busPort)"]
    }

    init(address: NodeAddress, ip: String, state: NodeState) throws {
        func number(_ name: String, in fields: [String: String]?, _ range: ClosedRange<Int>) throws -> Int? {
            guard let text = fields?[name] else { return nil }
            guard let value = Int(text), range.contains(value) else {
                throw AdminError("\(address): reports an invalid value for \(name): \(text.prefix(40))")
            }
            return value
        }
        let announcedIP = state.settings?["cluster-announce-ip"] ?? ""
        let announced = NodeAddress(
            host: announcedIP.isEmpty ? ip : announcedIP, port: state.view.myself.address.port)
        var capacity = SlotPlacement.Primary(name: announced.description)
        capacity.weight =
            try number("cluster-weight", in: state.settings, 1...Int(Int32.max)) ?? capacity.weight
        capacity.cores = try number("cores", in: state.info, 1...CPUList.coresMax) ?? capacity.cores
        capacity.stripeWidth =
            try number("cluster-stripe-width", in: state.settings, 1...Slot.count) ?? capacity.stripeWidth
        self.address = address
        self.announced = announced
        self.state = state
        self.capacity = capacity
    }
}
