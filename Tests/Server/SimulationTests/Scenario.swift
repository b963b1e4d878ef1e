import Reactor

/// A feature, a kind of request or a disturbance. Each seed turns on a random subset, since some of them hide others.
enum Switch: String, CaseIterable, Sendable {
    // The node.
    case cluster, corePorts, strictOrder, aof, fsyncAlways, backgroundWrites, replica, syncReplicas
    case memoryLimit, keyGroup, compression, readCopies, oneTag, keyEvents, twoDatabases, keptSteps

    // Requests.
    case transactions, watches, scripts, computedKeys, messages, tracking, blocking, wholeShards
    case largeValues, largeReads, deepPipelines, floods, repeatedKeys

    // Disturbances.
    case slowCommands, slowScripts, busyReplies, stalls, clockSteps, slowDisk, slowReaders, leavingClients
    case pauses, settings, snapshots, aofStarts, rewrites, cutLinks

    // They are drawn last, so that a seed keeps its other switches.
    case loweredLimits, storedResults, earlyWatches, silentRequests, tokens
    /// Nothing but the node delays a request, so the judge can demand prompt replies.
    case calm
    /// Some transactions move so much data between cores that they borrow the shards.
    case longTransactions
    /// Another key group comes with the lowered limit, so the cores count their keys again while clients write.
    case recounts
    /// The limits are hundreds of times the largest value, and a `Burst` presses against them.
    case largeLimits
    /// `pipeline-order` is not set, which means `strictOrder` outside a cluster.
    case defaultOrder
    /// Some of the node's internal bounds, or all, are small: `Scenario+Bounds.swift`.
    case smallBounds
    /// The node has none of the features that a directive turns on, like most nodes.
    case defaultNode
    /// Pipelines are deep, and their commands need no step, so that waves grow long.
    case longWaves
    /// A client has tracking on and sends nothing.
    case idleTracker

    static let drawnLast = allCases.drop { $0 != .loweredLimits }
    fileprivate static let directives: Set<Switch> = [
        .cluster, .corePorts, .aof, .aofStarts, .replica, .memoryLimit, .keyGroup, .largeReads, .compression,
        .keyEvents,
    ]
    fileprivate static let delays: Set<Switch> = [
        .slowCommands, .slowScripts, .stalls, .slowDisk, .slowReaders, .pauses, .blocking, .replica,
        .compression, .snapshots,
        .fsyncAlways, .backgroundWrites, .aofStarts, .rewrites,
    ]

    /// It is on in one of so many seeds, or, for `smallBounds`, off.
    fileprivate var rarity: Int {
        switch self {
        case .largeReads: 30
        case .defaultNode: 5
        case .oneTag, .compression, .syncReplicas, .largeValues: 10
        case .cluster, .strictOrder, .replica, .keyGroup, .clockSteps, .leavingClients, .pauses: 6
        case .transactions, .scripts, .stalls, .slowCommands, .messages, .keptSteps, .busyReplies,
            .repeatedKeys, .recounts, .defaultOrder, .longWaves:
            2
        case .aof, .memoryLimit, .slowScripts, .deepPipelines, .readCopies, .floods, .backgroundWrites,
            .slowDisk, .largeLimits, .idleTracker:
            3
        default: 4
        }
    }
}

/// All that decides a run.
struct Scenario: Sendable, CustomStringConvertible {
    var seed: UInt64
    var cores: Int
    var clients: Int
    var requests: Int
    var switches: Set<Switch>
    /// With `smallBounds`: the only bounds that are small, with their values. If nil, the seed chooses.
    var bounds: [String: Int]?

    /// As Swift source.
    var description: String {
        let names = Switch.allCases.filter(switches.contains).map { ".\($0)" }.joined(separator: ", ")
        let small = bounds?.sorted { $0.key < $1.key }.map { "\"\($0)\": \($1)" }.joined(separator: ", ")
        let rest = small.map { ", bounds: [\($0.isEmpty ? ":" : $0)]" } ?? ""
        return
            "Scenario(seed: \(seed), cores: \(cores), clients: \(clients), requests: \(requests), switches: [\(names)]\(rest))"
    }

    /// Whether a switch is on and can have an effect beside the others.
    subscript(_ name: Switch) -> Bool {
        if switches.contains(.defaultNode), name == .defaultOrder || Switch.directives.contains(name) {
            return name == .defaultOrder
        }
        if name == .strictOrder, self[.defaultOrder] { return !self[.cluster] }
        guard switches.contains(name) else { return false }
        if Switch.delays.contains(name), self[.calm] { return false }
        switch name {
        case .calm, .storedResults: return self[.memoryLimit] || self[.keyGroup]
        // Compressed fillers take less than the limit is lowered by.
        case .loweredLimits: return (self[.memoryLimit] || self[.keyGroup]) && !self[.compression]
        // A group may exceed its limit while its keys are counted, and `WaitRecord` knows only the size of fillers.
        case .largeLimits:
            return (self[.memoryLimit] || self[.keyGroup]) && !self[.compression] && !self[.largeValues]
                && !self[.calm] && !self[.recounts]
        case .recounts: return self[.loweredLimits] && self[.keyGroup]
        case .earlyWatches: return self[.transactions] && !self[.cluster]
        case .tokens: return !self[.twoDatabases] && !self[.largeReads]
        case .corePorts: return !self[.cluster]
        case .twoDatabases: return !self[.cluster]
        case .replica: return !self[.cluster]
        case .syncReplicas, .cutLinks: return self[.replica]
        case .aofStarts: return !self[.aof]
        case .rewrites, .fsyncAlways, .backgroundWrites: return self[.aof] || self[.aofStarts]
        case .watches, .longTransactions: return self[.transactions]
        case .computedKeys, .slowScripts: return self[.scripts]
        case .busyReplies: return self[.slowScripts]
        // These need memory that counts toward `maxmemory`, or a limit of their own.
        case .scripts, .memoryLimit, .keyGroup, .compression, .snapshots:
            return !self[.largeReads]
        // Without its replies, nobody knows which requests were refused halfway.
        case .leavingClients, .silentRequests:
            return !self[.busyReplies] && !self[.memoryLimit] && !self[.keyGroup]
        default: return true
        }
    }
}

extension Scenario {
    init(seed: UInt64) {
        var random = SimulatedRandom(seed: ~seed)
        self.seed = seed
        cores = random.pick([1, 2, 2, 2, 3, 3, 4, 4, 8])
        clients = 2 + random.below(7)
        requests = random.pick([100, 200, 400, 800])
        switches = Set(Switch.allCases.filter { random.once(in: $0.rarity) != ($0 == .smallBounds) })
    }
}

extension SimulatedRandom {
    mutating func pick<Element>(_ choices: [Element]) -> Element { choices[below(choices.count)] }
}
