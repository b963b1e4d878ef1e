/// A reply to CLUSTER NODES: the cluster as one node sees it.
package struct ClusterNodes: Sendable {
    package struct Member: Sendable {
        package var id: String
        package var address: NodeAddress
        package var busPort: UInt16
        package var flags: Set<String>
        /// Nil for a primary.
        package var primaryID: String?
        package var configEpoch: UInt64
        package var slots: [ClosedRange<Int>] = []
        /// `cluster-announce-hostname`, or empty.
        package var hostname = ""
        /// Slots that are being imported or migrated, with the IDs of both nodes. A node reports only its own.
        package var moves: [(slot: Int, source: String, target: String)] = []

        package var slotCount: Int { slots.reduce(0) { $0 + $1.count } }
        package var isImporting: Bool { moves.contains { $0.target == id } }
    }

    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    /// Without nodes in handshake, whose IDs are provisional.
    package let members: [Member]
    package let myself: Member

    package init(parsing text: String) throws(Failure) { try self.init(parsing: Array(text.utf8)) }

    package init(parsing text: [UInt8]) throws(Failure) {
        var all: [Member] = []
        for line in text.split(whereSeparator: { $0 == 10 || $0 == 13 }) {
            guard let member = Self.member(line) else {
                throw Failure(
                    description: "cannot read this line of CLUSTER NODES: \(Self.text(line.prefix(200)))")
            }
            all.append(member)
        }
        guard let myself = all.first(where: { $0.flags.contains("myself") }) else {
            throw Failure(description: "CLUSTER NODES does not list the node itself")
        }
        self.myself = myself
        members = all.filter { !$0.flags.contains("handshake") }
    }

    package subscript(id: String) -> Member? { members.first { $0.id == id } }

    /// `id ip:port@bus[,hostname] flags primary ping pong epoch link slot...`
    private static func member(_ line: ArraySlice<UInt8>) -> Member? {
        let fields = line.split(separator: UInt8(ascii: " "))
        let words = fields.prefix(8).map(text)
        guard words.count == 8, let epoch = UInt64(words[6]) else { return nil }
        let names = words[1].split(separator: ",", omittingEmptySubsequences: false)
        let endpoint = names[0].split(separator: "@")
        guard endpoint.count == 2, let address = NodeAddress(reported: endpoint[0]),
            let bus = UInt16(endpoint[1])
        else { return nil }
        var member = Member(
            id: words[0], address: address, busPort: bus,
            flags: Set(words[2].split(separator: ",").map { String($0) }),
            primaryID: words[3] == "-" ? nil : words[3], configEpoch: epoch)
        if names.count > 1 { member.hostname = String(names[1]) }
        let dash = UInt8(ascii: "-")
        for field in fields[8...] {
            if field.first == UInt8(ascii: "[") {
                // `[slot->-target]` or `[slot-<-source]`
                let parts = field.dropFirst().dropLast().split(separator: dash)
                guard parts.count == 3, let slot = slot(parts[0]) else { return nil }
                let (peer, isLeaving) = (text(parts[2]), parts[1].first == UInt8(ascii: ">"))
                member.moves.append(isLeaving ? (slot, member.id, peer) : (slot, peer, member.id))
                continue
            }
            let middle = field.firstIndex(of: dash)
            guard let first = slot(field[..<(middle ?? field.endIndex)]),
                let last = slot(middle.map { field[($0 + 1)...] } ?? field), first <= last
            else { return nil }
            member.slots.append(first...last)
        }
        return member
    }

    private static func slot(_ digits: ArraySlice<UInt8>) -> Int? {
        guard (1...5).contains(digits.count), digits.allSatisfy({ $0 &- 48 < 10 }) else { return nil }
        let slot = digits.reduce(0) { 10 * $0 + Int($1 - 48) }
        return slot < Slot.count ? slot : nil
    }

    private static func text(_ bytes: ArraySlice<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }
}
