import Wire

/// The contents of nodes.conf: a line per member as in CLUSTER NODES, then a line with the epochs.
package struct NodesFile {
    package struct Failure: Error, Equatable {
        /// Counted from 1.
        package let line: Int
        package let reason: String
    }

    /// A member's line with all that it shows. Formatting every line for each save would stall a core of a large cluster for
    /// milliseconds.
    final class SavedLine {
        let text: String
        private let identity: (NodeID, MemberAddress, hostname: String)
        private let state: (MemberFlags, primary: NodeID?, epoch: UInt64, isConnected: Bool, SlotSet)

        init(of member: Member) {
            text = NodesFile.line(of: member, configEpoch: member.configEpoch, wallOffset: nil)
            identity = (member.id, member.address, member.hostname)
            state = (member.flags, member.primaryID, member.configEpoch, member.isConnected, member.slots)
        }

        func describes(_ member: Member) -> Bool {
            identity == (member.id, member.address, member.hostname)
                && state == (
                    member.flags, member.primaryID, member.configEpoch, member.isConnected, member.slots
                )
        }
    }

    /// This node comes first.
    var members: [Member] = []
    var currentEpoch: UInt64 = 0
    var lastVoteEpoch: UInt64 = 0
    var migrating: [Int: NodeID] = [:]
    var importing: [Int: NodeID] = [:]
    /// Keys in other nodes' slots are left over from an atomic migration.
    var discardsStrayKeys = false
    /// The target of an atomic migration that may have claimed some of this node's slots.
    var committingTo: NodeID?
    /// Nil while it is this node's own ID.
    var shardID: NodeID?

    package var text: String {
        var text = ""
        for member in members where !member.flags.has(.handshake) {
            let line = member.savedLine.flatMap { $0.describes(member) ? $0 : nil } ?? SavedLine(of: member)
            member.savedLine = line
            text += line.text
            text += member.flags.has(.myself) ? openSlots + "\n" : "\n"
        }
        text += "vars currentEpoch \(currentEpoch) lastVoteEpoch \(lastVoteEpoch)"
        if discardsStrayKeys { text += " discardStrayKeys 1" }
        if let committingTo { text += " committingTo \(committingTo)" }
        if let shardID { text += " shardID \(shardID)" }
        return text + "\n"
    }

    /// The end of this node's own line.
    var openSlots: String {
        let leaving = migrating.map { (slot: $0.key, text: " [\($0.key)->-\($0.value)]") }
        let arriving = importing.map { (slot: $0.key, text: " [\($0.key)-<-\($0.value)]") }
        return (leaving + arriving).sorted { $0.slot < $1.slot }.map(\.text).joined()
    }

    /// - Parameter wallOffset: turns the member's times into Unix milliseconds; with nil they are written as 0.
    static func line(of member: Member, configEpoch: UInt64, wallOffset: Int64?, slotsText: String? = nil)
        -> String
    {
        func time(_ value: Int64?) -> Int64 {
            guard let value, let wallOffset else { return 0 }
            return value + wallOffset
        }
        let flags = MemberFlags.names.filter { member.flags.has($0.flag) }.map { $0.name }
        var line = "\(member.id) \(member.address.ip):\(member.address.port)@\(member.address.busPort)"
        if !member.hostname.isEmpty { line += ",\(member.hostname)" }
        line +=
            " \(flags.isEmpty ? "noflags" : flags.joined(separator: ",")) \(member.primaryID?.description ?? "-")"
        line += " \(time(member.pingSentAt)) \(time(member.pongReceivedAt)) \(configEpoch)"
        line += member.isConnected || member.flags.has(.myself) ? " connected" : " disconnected"
        return line + (slotsText ?? text(of: member.slots))
    }

    static func text(of slots: SlotSet) -> String {
        slots.ranges.map { $0.count == 1 ? " \($0.lowerBound)" : " \($0.lowerBound)-\($0.upperBound)" }
            .joined()
    }
}

extension NodesFile {
    /// The file of a node that has never run.
    package init(newNode id: NodeID) { members = [Member(id: id, flags: [.myself, .primary])] }

    package init(parsing text: String) throws(Failure) {
        var parser = NodesFileParser()
        self = try parser.parse(text)
    }
}

private struct NodesFileParser {
    typealias Failure = NodesFile.Failure

    var file = NodesFile()
    var line = 0
    var assigned = SlotSet.empty
    var known: Set<NodeID> = []
    var references: [(id: NodeID, line: Int)] = []
    var hasEpochs = false

    mutating func parse(_ text: String) throws(Failure) -> NodesFile {
        for bytes in text.utf8.split(separator: 10, omittingEmptySubsequences: false) {
            line += 1
            let words = bytes.split { $0 == 32 || $0 == 13 }.map { String(decoding: $0, as: UTF8.self) }
            if words.first == "vars" {
                try readEpochs(words)
            } else if !words.isEmpty {
                try readMember(words)
            }
        }
        // Without its last vote a node could vote twice in one epoch.
        guard hasEpochs, text.utf8.last == 10 else {
            throw failure("the file ends without a complete 'vars' line")
        }
        guard file.members.first?.flags.has(.myself) == true else {
            throw failure("no node has the flag 'myself'")
        }
        for reference in references where !known.contains(reference.id) {
            throw Failure(line: reference.line, reason: "node \(reference.id) is not listed")
        }
        for member in file.members { file.currentEpoch = max(file.currentEpoch, member.configEpoch) }
        return file
    }

    func failure(_ reason: String) -> Failure { Failure(line: line, reason: reason) }

    func require<Value>(_ value: Value?, _ what: String, _ word: String) throws(Failure) -> Value {
        guard let value else { throw failure("invalid \(what) \(String(word.prefix(80)).debugDescription)") }
        return value
    }

    mutating func readEpochs(_ words: [String]) throws(Failure) {
        guard words.count >= 5, words[1] == "currentEpoch", words[3] == "lastVoteEpoch" else {
            throw failure("expected 'vars currentEpoch N lastVoteEpoch N'")
        }
        file.currentEpoch = try require(UInt64(words[2]), "epoch", words[2])
        file.lastVoteEpoch = try require(UInt64(words[4]), "epoch", words[4])
        for index in stride(from: 6, to: words.count, by: 2) {
            let (name, value) = (words[index - 1], words[index])
            if name == "discardStrayKeys" { file.discardsStrayKeys = value == "1" }
            if name == "shardID" { file.shardID = try require(NodeID(value), "shard ID", value) as NodeID }
            if name == "committingTo" {
                file.committingTo = try require(NodeID(value), "node ID", value) as NodeID
            }
        }
        hasEpochs = true
    }

    mutating func readMember(_ words: [String]) throws(Failure) {
        guard words.count >= 8 else { throw failure("expected at least 8 fields, found \(words.count)") }
        let member = Member(id: try require(NodeID(words[0]), "node ID", words[0]), flags: [])
        guard known.insert(member.id).inserted else { throw failure("node \(member.id) is listed twice") }
        (member.address, member.hostname) = try require(Self.address(words[1]), "address", words[1])
        for name in words[2].split(separator: ",") where name != "noflags" {
            let flag = MemberFlags.names.first { $0.name == name && $0.flag != .handshake }?.flag
            member.flags.formUnion(try require(flag, "flag", String(name)))
        }
        if words[3] != "-" { member.primaryID = try reference(words[3]) }
        for word in words[4...5] { _ = try require(Int64(word), "time", word) }
        member.configEpoch = try require(UInt64(words[6]), "epoch", words[6])
        _ = try require(["connected", "disconnected"].firstIndex(of: words[7]), "link state", words[7])
        for word in words[8...] {
            if word.hasPrefix("[") { try readOpenSlot(word) } else { try readSlots(word, of: member) }
        }
        try add(member)
    }

    mutating func add(_ member: Member) throws(Failure) {
        guard member.isPrimary ? !member.isReplica && member.primaryID == nil : member.slots.isEmpty,
            member.primaryID != member.id
        else { throw failure("the node's role contradicts its primary or its slots") }
        guard member.flags.has(.myself) else { return file.members.append(member) }
        guard file.members.first?.flags.has(.myself) != true else {
            throw failure("two nodes have the flag 'myself'")
        }
        guard member.isPrimary || member.isReplica && member.primaryID != nil else {
            throw failure("this node is neither a primary nor the replica of one")
        }
        file.members.insert(member, at: 0)
    }

    /// `ip:port[@bus port][,host name[,fields of newer servers]]`
    static func address(_ word: String) -> (MemberAddress, String)? {
        let fields = word.split(separator: ",", omittingEmptySubsequences: false)
        guard let colon = fields[0].lastIndex(of: ":") else { return nil }
        let ip = String(fields[0][..<colon])
        let ports = fields[0][colon...].dropFirst().split(separator: "@", omittingEmptySubsequences: false)
        let hostname = fields.count > 1 ? String(fields[1]) : ""
        guard ports.count <= 2, let port = UInt16(ports[0]),
            let busPort = ports.count == 2 ? UInt16(ports[1]) : UInt16(exactly: Int(port) + 10000),
            MemberAddress.isValid(ip: ip), MemberAddress.isValid(hostname: hostname)
        else { return nil }
        return (MemberAddress(ip: ip, port: port, busPort: busPort), hostname)
    }

    mutating func reference(_ word: String) throws(Failure) -> NodeID {
        let id = try require(NodeID(word), "node ID", word)
        references.append((id, line))
        return id
    }

    func slot(_ word: Substring) throws(Failure) -> Int {
        try require(Int(word).flatMap { $0 >= 0 && $0 < Slot.count ? $0 : nil }, "slot", String(word))
    }

    mutating func readSlots(_ word: String, of member: Member) throws(Failure) {
        let ends = word.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        let (first, last) = (try slot(ends[0]), try slot(ends[ends.count - 1]))
        let range = try require(first <= last ? first...last : nil, "slot range", word)
        if let slot = assigned.insert(range) { throw failure("slot \(slot) is assigned twice") }
        member.slots.insert(range)
    }

    /// `[slot->-target]` or `[slot-<-source]`
    mutating func readOpenSlot(_ word: String) throws(Failure) {
        let parts = word.dropFirst().dropLast().split(separator: "-")
        let isValid = word.hasSuffix("]") && parts.count == 3 && (parts[1] == ">" || parts[1] == "<")
        let slot = try slot(require(isValid ? parts[0] : nil, "migration", word))
        let peer = try reference(String(parts[2]))
        if parts[1] == ">" { file.migrating[slot] = peer } else { file.importing[slot] = peer }
    }
}
