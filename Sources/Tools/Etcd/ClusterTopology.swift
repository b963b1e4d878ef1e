// A cluster's nodes and slots as an outside observer sees them. A plain value: the proxy routes by it, and its
// JSON form is what etcd holds (docs/formats.md).

import Wire

package struct ClusterTopology: Codable, Equatable, Sendable {
    package struct CorePort: Codable, Equatable, Sendable {
        package var port: UInt16
        package var slots: [ClosedRange<Int>]

        package init(port: UInt16, slots: [ClosedRange<Int>]) {
            self.port = port
            self.slots = slots
        }
    }

    package struct Member: Codable, Equatable, Sendable {
        package var id: String
        /// A numeric address.
        package var host: String
        /// `cluster-announce-hostname`, by which redirects may name it.
        package var hostname: String?
        package var port: UInt16
        /// The config epoch.
        package var epoch: UInt64
        package var slots: [ClosedRange<Int>]
        /// The ID of a replica's primary.
        package var primary: String?
        package var failed = false
        package var cores: [CorePort] = []

        package init(id: String, host: String, port: UInt16, epoch: UInt64, slots: [ClosedRange<Int>]) {
            self.id = id
            self.host = host
            self.port = port
            self.epoch = epoch
            self.slots = slots
        }
    }

    package static let formatVersion = 1

    package private(set) var version = formatVersion
    /// The cluster's current epoch.
    package var epoch: UInt64
    package var nodes: [Member]

    package init(epoch: UInt64, nodes: [Member]) {
        self.epoch = epoch
        self.nodes = nodes.sorted { $0.id < $1.id }
    }

    package subscript(id: String) -> Member? { nodes.first { $0.id == id } }

    /// Whether all slots are in range, and none is listed for two nodes or two core ports.
    package var isValid: Bool {
        func areDisjoint(_ ranges: [ClosedRange<Int>]) -> Bool {
            var next = 0
            for range in ranges.sorted(by: { $0.lowerBound < $1.lowerBound }) {
                guard range.lowerBound >= next, range.upperBound < Slot.count else { return false }
                next = range.upperBound + 1
            }
            return true
        }
        return areDisjoint(nodes.flatMap { $0.slots })
            && areDisjoint(nodes.flatMap { $0.cores }.flatMap { $0.slots })
    }

    package func sharesNode(with other: ClusterTopology) -> Bool { nodes.contains { other[$0.id] != nil } }

    /// Whether `other` has a higher current epoch, or a higher config epoch for any slot.
    ///
    /// A slot's epoch can legitimately fall in two cases: its former owner is the `reporter` of this topology and no
    /// longer claims it, or that owner failed and has been forgotten.
    package func isOlder(than other: ClusterTopology, reporter: String? = nil) -> Bool {
        if epoch < other.epoch { return true }
        if nodes == other.nodes { return false }
        var epochs = [UInt64?](repeating: nil, count: Slot.count)
        for node in nodes {
            for slot in node.slots.joined() { epochs[slot] = node.epoch }
        }
        return other.nodes.contains { owner in
            if owner.id == reporter || owner.failed && self[owner.id] == nil { return false }
            return owner.slots.joined().contains { slot in epochs[slot].map { $0 < owner.epoch } ?? true }
        }
    }
}
