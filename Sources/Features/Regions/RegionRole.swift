import ClusterProtocol
import Wire

/// Which region takes writes, as one node knows it. The higher epoch wins.
package struct RegionRole: Equatable, Sendable {
    var epoch: UInt64
    /// Nil until a passive region has heard from the active one.
    var active: String?

    init(epoch: UInt64, active: String?) {
        self.epoch = epoch
        self.active = active
    }

    init?(epoch: String, active: String) {
        guard let epoch = UInt64(epoch), active.isEmpty || Self.isName(active) else { return nil }
        self.init(epoch: epoch, active: active.isEmpty ? nil : active)
    }

    /// The role file: `coronet-region 1`, then the epoch and the active region.
    init?(file: String) {
        let words = file.split(whereSeparator: \.isWhitespace).map(String.init)
        guard words.count == 4, words[0] == "coronet-region", words[1] == "1" else { return nil }
        self.init(epoch: words[2], active: words[3])
    }

    var file: String { "coronet-region 1\n\(epoch) \(active ?? "")\n" }

    static func isName(_ text: String) -> Bool {
        (1...64).contains(text.utf8.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
    }
}

/// What a node's directives say about its region.
struct RegionIdentity: Sendable {
    var name: String
    var peers: [String]
    /// Sorted. Empty in an active-passive pair.
    var prefixes: [String]
    var skewMillisMax: Int64

    init(name: String, peers: [String], prefixes: [String], skewMillisMax: Int64) {
        self.name = name
        self.peers = peers
        self.prefixes = Set(prefixes).sorted()
        self.skewMillisMax = skewMillisMax
    }

    var merges: Bool { !prefixes.isEmpty }

    /// The role after hearing a peer's. Regions that merge are active or passive each for itself.
    func role(_ own: RegionRole, hearing other: RegionRole) -> RegionRole {
        guard other.active != nil else { return own }
        if merges {
            return own.active == nil && other.active != name
                ? RegionRole(epoch: own.epoch, active: other.active) : own
        }
        return other.epoch > own.epoch || own.active == nil ? other : own
    }

    /// The error reply to a REGION ACTIVATE that is refused.
    func refusal(toActivate role: RegionRole, over current: RegionRole) -> String? {
        guard role.active == name || peers.contains(role.active ?? "") else {
            return "ERR this node knows no such region"
        }
        let isOutOfRange = role.epoch <= current.epoch || role.epoch > 1 << 62
        return role != current && isOutOfRange ? "ERR the epoch must be above \(current.epoch)" : nil
    }

    /// Why a link from another region is refused.
    func refusal(of hello: RegionHello, role: RegionRole, nowMillis: Int64) -> String? {
        if hello.from == name { return "both regions are called \(name)" }
        if hello.to != name { return "that address belongs to region \(name), not \(hello.to)" }
        if !peers.contains(hello.from) { return "region \(name) has no region-peer \(hello.from)" }
        if hello.prefixes != prefixes.joined(separator: " ") {
            return "the region-prefix lists of \(hello.from) and \(name) differ"
        }
        if merges, hello.clockMillis > nowMillis + skewMillisMax {
            return
                "the clock of \(hello.from) is \((hello.clockMillis - nowMillis) / 1000) s ahead of that of \(name)"
        }
        if !merges, hello.role.epoch == role.epoch, let theirs = hello.role.active, let ours = role.active,
            theirs != ours
        {
            return "\(theirs) and \(ours) are both active; make one passive or promote the other with --force"
        }
        return nil
    }
}

/// `REGION HELLO from to epoch active clock prefixes node lag [first-slot last-slot ...]`
///
/// It opens every connection of a link and is repeated each second. The slots are those that the connection will write.
/// Between an active and a passive region they are a claim, which only the first one makes.
package struct RegionHello: Equatable, Sendable {
    var from: String
    var to: String
    var role: RegionRole
    var clockMillis: Int64
    var prefixes: String
    /// Tells the sending region's nodes apart.
    var node: String
    /// Nil on a connection that carries no data, and -1 during a full sync.
    var lagMillis: Int64?
    var slots = SlotSet.empty

    var words: [String] {
        [
            "REGION", "HELLO", from, to, "\(role.epoch)", role.active ?? "", "\(clockMillis)", prefixes, node,
            lagMillis.map { "\($0)" } ?? "",
        ]
            + slots.ranges.flatMap { ["\($0.lowerBound)", "\($0.upperBound)"] }
    }
}

extension RegionHello {
    init?(_ words: [String]) {
        guard words.count >= 10, words.count % 2 == 0,
            let role = RegionRole(epoch: words[4], active: words[5]),
            let clock = Int64(words[6]), [2, 3, 8].allSatisfy({ RegionRole.isName(words[$0]) })
        else { return nil }
        self.init(
            from: words[2], to: words[3], role: role, clockMillis: clock, prefixes: words[7], node: words[8],
            lagMillis: Int64(words[9]))
        for index in stride(from: 10, to: words.count, by: 2) {
            guard let first = Int(words[index]), let last = Int(words[index + 1]), 0 <= first, first <= last,
                last < Slot.count
            else { return nil }
            _ = slots.insert(first...last)
        }
    }
}

/// The reply to a hello: `[history, epoch, active, kind, trait ...]`.
package struct RegionWelcome: Equatable, Sendable {
    package enum Kind: String, Sendable { case cluster, primary, replica }

    /// Changes whenever the node may have lost writes that it had acknowledged.
    var history: String
    var role: RegionRole
    var kind: Kind
    /// The node takes a link's writes between MULTI and EXEC, and REGION.APPLY with CREATE.
    var takesTransactions = true
    /// Its `maxmemory-policy` does not let every key go.
    var keepsKeys: Bool
    /// The largest number if the node does not say.
    var databaseCount: Int

    init(history: String, role: RegionRole, kind: Kind, keepsKeys: Bool, databaseCount: Int) {
        self.history = history
        self.role = role
        self.kind = kind
        self.keepsKeys = keepsKeys
        self.databaseCount = databaseCount
    }

    var words: [String] {
        [history, "\(role.epoch)", role.active ?? "", kind.rawValue, "databases=\(databaseCount)"]
            + (takesTransactions ? ["transactions"] : []) + (keepsKeys ? ["keeps-keys"] : [])
    }

    init?(_ reply: Reply) {
        guard let words = reply.items?.compactMap(\.string), words.count >= 4,
            let role = RegionRole(epoch: words[1], active: words[2]), let kind = Kind(rawValue: words[3])
        else { return nil }
        let databases = words[4...].first { $0.hasPrefix("databases=") }.flatMap { Int($0.dropFirst(10)) }
        self.init(
            history: words[0], role: role, kind: kind, keepsKeys: words[4...].contains("keeps-keys"),
            databaseCount: databases ?? .max)
        takesTransactions = words[4...].contains("transactions")
    }
}

extension Reply {
    var items: [Reply]? { if case .array(let items) = self { items } else { nil } }
    var bytes: [UInt8]? { if case .bulk(let bytes) = self { bytes } else { nil } }
    var string: String? { bytes.map { String(decoding: $0, as: UTF8.self) } }
    var failure: String? {
        if case .error(let text) = self { String(decoding: text.prefix(300), as: UTF8.self) } else { nil }
    }
}
