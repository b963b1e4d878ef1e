import Keyspace
import Reactor

// `maxmemory-clients`: where the buffers of all clients together take more, those with the largest are disconnected. Each core
// looks once a second, and closes its part of what is too much.
extension CoreState {
    /// Closes whoever has the largest buffers, until this core's clients take their share of the limit.
    mutating func evictClients() {
        let limit = tuning.clientBytesMax
        var bytes = 0
        defer { panel.connectionBytes.store(bytes, ordering: .relaxed) }
        guard limit > 0 else { return }
        var candidates: [(bytes: Int, socket: SocketID)] = []
        for slot in 0..<connections.count {
            let flags = connections[slot].flags
            guard flags.contains(.open), flags.isDisjoint(with: [.closing, .replicationLink]) else {
                continue
            }
            bytes += connections[slot].bytes
            if !flags.contains(.noEvict) {
                candidates.append((connections[slot].bytes, connections[slot].socket))
            }
        }
        panel.connectionBytes.store(bytes, ordering: .relaxed)
        let all = node.cores.reduce(0) { $0 + $1.connectionBytes.load(ordering: .relaxed) }
        guard all > limit else { return }
        let share = Int(Double(limit) * Double(bytes) / Double(all))
        for client in candidates.sorted(by: { $0.bytes > $1.bytes }) where bytes > share {
            bytes -= client.bytes
            statistics.counters.clientsEvicted += 1
            requestClose(client.socket)
        }
    }
}
