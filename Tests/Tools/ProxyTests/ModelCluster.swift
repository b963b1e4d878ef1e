import Etcd
import Reactor
import SimulatedIO
import Testing
import Wire

@testable import Proxy

/// Three shards with a primary and a replica each, as a proxy on a simulated ring sees them. The nodes share one store, so that
/// whatever is lost or repeated is the proxy's fault.
final class ModelCluster {
    /// A write that has run.
    struct Run {
        let id: Int
        let key: String
        let user: String
        let isInTransaction: Bool
        let isWatched: Bool
    }

    /// An element that a node has sent to a worker.
    struct Pop {
        let element: Int
        let worker: Int
        let link: Link
    }

    final class Link {
        let node: Int
        let peer: SimulatedPeer
        var input: [UInt8] = []
        var user: String?
        var queued: [[String]]?
        var isAborted = false
        /// Each key with its version at WATCH.
        var watches: [String: Int] = [:]
        var blocked: [String]?
        /// The network has broken it.
        var isCut = false

        init(node: Int, peer: SimulatedPeer) { (self.node, self.peer) = (node, peer) }

        var isOpen: Bool { !peer.isReset && !peer.isFinished }
    }

    static let nodeCount = 6
    /// The last node lacks `partial`.
    static let passwords = ["default": "own", "app": "one", "partial": "two"]

    private(set) var runs: [Run] = []
    private(set) var pops: [Pop] = []
    private(set) var lists: [String: [Int]] = [:]
    private(set) var links: [Link] = []
    var silentUntil = [Instant](repeating: .past, count: nodeCount)
    private let world: SimulatedWorld
    private var dialledCount = 0
    private var versions: [String: Int] = [:]
    /// The node that is each shard's primary, and the shard of each eighth of the slots.
    private var primaries = [0, 1, 2]
    private var shards = [0, 0, 0, 1, 1, 1, 2, 2]
    private var epoch: UInt64 = 1

    init(_ world: SimulatedWorld) { self.world = world }

    var topology: ClusterTopology {
        ClusterTopology(
            epoch: epoch,
            nodes: (0..<Self.nodeCount).map { node in
                let isPrimary = primaries[node % 3] == node
                let slots = shards.indices.filter { isPrimary && shards[$0] == node % 3 }.map {
                    $0 * 2048...$0 * 2048 + 2047
                }
                var member = ClusterTopology.Member(
                    id: "n\(node)", host: "127.0.0.1", port: UInt16(node + 1), epoch: epoch, slots: slots)
                member.primary = isPrimary ? nil : "n\(primaries[node % 3])"
                return member
            })
    }

    /// Returns the former primary.
    func failOver(shard: Int) -> Int {
        epoch += 1
        return exchange(&primaries[shard], with: (primaries[shard] + 3) % 6)
    }

    func move(eighth: Int, to shard: Int) { (shards[eighth], epoch) = (shard, epoch + 1) }

    func step(_ random: inout SimulatedRandom) throws {
        let dialled = world.dialled(core: 0)
        for (address, peer) in dialled[exchange(&dialledCount, with: dialled.count)...] {
            links.append(Link(node: try #require(address.description.last?.wholeNumberValue) - 1, peer: peer))
        }
        links.removeAll { !$0.isOpen }
        for link in links where world.now >= silentUntil[link.node] {
            if link.blocked == nil, random.once(in: 3) { continue }
            link.input += link.peer.read()
            if let words = link.blocked, !link.peer.sawEnd {
                link.blocked = nil
                link.peer.send(reply(to: words, on: link))
            }
            if link.blocked == nil {
                for case .array(let items) in try takeFrames(&link.input) {
                    #expect(link.blocked == nil, "nothing follows a blocking command")
                    let words = items.map { item in
                        if case .bulk(let bytes) = item { String(decoding: bytes, as: UTF8.self) } else { "" }
                    }
                    link.peer.send(reply(to: words, on: link))
                }
            }
            if link.peer.sawEnd { link.peer.finish() }
        }
    }

    private func reply(to words: [String], on link: Link) -> String {
        switch words[0] {
        case "HELLO" where words.count == 5: return logIn(words[3], words[4], on: link)
        case "AUTH": return logIn(words.count == 3 ? words[1] : "default", words[words.count - 1], on: link)
        case "HELLO": return "+OK\r\n"
        case _ where link.user == nil: return "-NOAUTH Authentication required.\r\n"
        case "MULTI":
            (link.queued, link.isAborted) = ([], false)
            return "+OK\r\n"
        case "UNWATCH":
            link.watches = [:]
            return "+OK\r\n"
        case "EXEC": return execute(on: link)
        default: break
        }
        if let refusal = refusal(of: words, on: link) {
            link.isAborted = true
            return refusal
        }
        guard link.queued == nil else {
            link.queued?.append(words)
            return "+QUEUED\r\n"
        }
        return run(words, on: link, isInTransaction: false)
    }

    private func logIn(_ user: String, _ password: String, on link: Link) -> String {
        guard Self.passwords[user] == password, user != "partial" || link.node != Self.nodeCount - 1 else {
            return "-\(Router.wrongPassword)\r\n"
        }
        link.user = user
        return "+OK\r\n"
    }

    private func refusal(of words: [String], on link: Link) -> String? {
        let slots = (words[0] == "MGET" ? words[1...] : words[1...1]).map {
            Int(Slot.of(key: Array($0.utf8).span.raw).rawValue)
        }
        guard let slot = slots.first(where: { primaries[shards[$0 / 2048]] != link.node }) else { return nil }
        guard Set(slots).count == 1 else {
            return "-CROSSSLOT Keys in request don't hash to the same slot\r\n"
        }
        return "-MOVED \(slot) 127.0.0.1:\(primaries[shards[slot / 2048]] + 1)\r\n"
    }

    private func execute(on link: Link) -> String {
        guard let queued = link.queued.take() else { return "-ERR EXEC without MULTI\r\n" }
        defer { link.watches = [:] }
        if link.isAborted { return "-EXECABORT Transaction discarded because of previous errors.\r\n" }
        if let refusal = queued.lazy.compactMap({ self.refusal(of: $0, on: link) }).first { return refusal }
        guard link.watches.allSatisfy({ versions[$0.key, default: 0] == $0.value }) else { return "*-1\r\n" }
        return "*\(queued.count)\r\n" + queued.map { run($0, on: link, isInTransaction: true) }.joined()
    }

    /// A write's last word is its ID, and so is the time-out of a worker's BLPOP. A key reads as its own name.
    private func run(_ words: [String], on link: Link, isInTransaction: Bool) -> String {
        let (key, id) = (words[1], Int(words[words.count - 1]) ?? 0)
        switch words[0] {
        case "GET": return "$\(key.count)\r\n\(key)\r\n"
        case "MGET":
            return "*\(words.count - 1)\r\n" + words[1...].map { "$\($0.count)\r\n\($0)\r\n" }.joined()
        case "WATCH": link.watches[key] = versions[key, default: 0]
        case "BLPOP":
            guard let element = lists[key]?.first else {
                link.blocked = words
                return ""
            }
            lists[key]?.removeFirst()
            pops.append(Pop(element: element, worker: id, link: link))
            return ":\(element)\r\n"
        default:
            if words[0] == "RPUSH" { lists[key, default: []].append(id) }
            versions[key, default: 0] += 1
            runs.append(
                Run(
                    id: id, key: key, user: link.user ?? "", isInTransaction: isInTransaction,
                    isWatched: link.watches[key] != nil))
        }
        return "+OK\r\n"
    }
}
