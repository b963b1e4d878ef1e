import Commands
import Reactor
import Wire

@testable import Node

/// The keys of a run. Few, so that requests meet.
struct KeySpace {
    struct Key {
        let name: [UInt8]
        let family: Family
        let tag: Int
        let core: Int
    }

    private(set) var keys: [Key] = []
    private(set) var numbers: [[UInt8]: Int] = [:]

    mutating func add(_ family: Family, tag: Int, on machine: Machine) {
        let name = Array("\(family.rawValue)\(keys.count){\(tag)}".utf8)
        numbers[name] = keys.count
        keys.append(Key(name: name, family: family, tag: tag, core: machine.owner(of: name)))
    }
}

/// Makes random requests from the seed's own subset of the templates.
struct Generator {
    private(set) var space = KeySpace()
    private let scenario: Scenario
    private var random: SimulatedRandom
    private var templates: [Template] = []
    private let valueBytesMax: Int
    private let ttlMillisMax: Int
    /// No witness sees a hash field expire. So the judge can neither tell when its hash has gone, nor follow a clock that is set back.
    private let expiresFields: Bool
    private var serial = 0
    /// In a cluster, the hash tag of the request that is being made.
    private var tag: Int?
    /// The only command of the pipeline that is being made, if that is a flood.
    private var flood: Template?
    /// The key that this pipeline has named last.
    private var latestKey: Int?

    private static let exists = Template("EXISTS $k")
    private static let get = Template("GET $s")
    private static let set = Template("SET $s #v")

    init(_ scenario: Scenario, on machine: Machine) {
        var random = SimulatedRandom(seed: scenario.seed &* 3)
        let hasLimit = scenario[.memoryLimit] || scenario[.keyGroup]
        let sizes = scenario[.largeLimits] ? [100] : [100, 3000, 8000]
        valueBytesMax =
            scenario[.largeValues] || scenario[.largeReads] ? 100_000 : hasLimit ? random.pick(sizes) : 8
        ttlMillisMax = random.pick([3, 10, 40, 200, 100_000])
        let expiresFields = !scenario[.clockSteps] && !scenario[.wholeShards] && random.once(in: 2)
        self.expiresFields = expiresFields
        let families = [.string] + Family.allCases.dropFirst().filter { _ in random.once(in: 4) }
        let rarity = random.pick([2, 4, 20])
        var chosen = Template.common.filter { _ in random.once(in: 2) } + [Self.set]
        chosen += Template.rare.filter {
            $0.families.allSatisfy(families.contains) && Self.allows($0, scenario)
                && random.once(in: $0.families.contains { $0 != .string } ? 2 : rarity)
        }
        if scenario[.storedResults] { chosen += Template.results + Template.results }
        if scenario[.largeReads] { chosen = Template.reads }
        if scenario[.longWaves] {
            chosen.removeAll {
                $0.isForWholeShards || CommandTable.profile(of: $0.command).route == .multiKey
            }
        }
        for template in chosen { templates += repeatElement(template, count: random.once(in: 10) ? 12 : 1) }

        let (tagCount, perFamily) = (
            scenario[.oneTag] ? 1 : scenario[.cluster] ? 4 : 50, random.pick([2, 3, 5, 8])
        )
        for family in Set(chosen.flatMap(\.families)).union(families).sorted(by: { $0.rawValue < $1.rawValue }
        ) {
            let isMany = family == .string && (hasLimit || scenario[.largeReads]) && random.once(in: 2)
            for _ in 0..<(isMany ? 40 : perFamily) {
                space.add(family, tag: random.below(tagCount), on: machine)
            }
        }
        (self.scenario, self.random) = (scenario, random)
    }

    private static func allows(_ template: Template, _ scenario: Scenario) -> Bool {
        let needsDatabases = template.words.contains("#db") || template.command == .swapdb
        if needsDatabases, !scenario[.twoDatabases] { return false }
        if template.isForWholeShards, !scenario[.wholeShards] || scenario[.cluster] || scenario[.corePorts] {
            return false
        }
        // Only their replies say what they have done.
        if template.blocks || template.command == .spop, scenario[.leavingClients] { return false }
        return !template.blocks || scenario[.blocking]
    }

    // MARK: Requests

    /// - Parameter isFlood: it repeats one command, as a batch job does. Under a limit that is often one that stores more than it sends.
    mutating func beginPipeline(isFlood: Bool) {
        let hasLimit = scenario[.memoryLimit] || scenario[.keyGroup]
        let growing = hasLimit && random.once(in: 2) ? templates.filter(\.command.mayOutgrowRequest) : []
        (flood, latestKey) = (isFlood ? random.pick(growing.isEmpty ? templates : growing) : nil, nil)
    }

    /// Reads back the key that the pipeline has named last.
    mutating func readBack(_ history: History) -> Request? {
        guard scenario[.repeatedKeys], flood == nil, let key = latestKey, space.keys[key].family == .string,
            random.once(in: 3), let read = operation(Self.get, key: key, wallMillis: 0),
            history.spell([read], &random)
        else { return nil }
        return command(read)
    }

    /// One request, or WATCH and its transaction. Empty if all spellings of a command are in use.
    mutating func requests(for client: Client, _ history: History, wallMillis: Int64) -> [Request] {
        tag = scenario[.cluster] ? random.pick(space.keys).tag : nil
        if let flood {
            guard let operation = operation(flood, key: nil, wallMillis: wallMillis),
                history.spell([operation], &random)
            else { return [] }
            return [command(operation)]
        }
        if scenario[.messages], random.once(in: 8) {
            serial += 1
            return [Request(.message, wire: [["PUBLISH", "news", "\(serial)"].map { Array($0.utf8) }])]
        }
        let isTransaction = scenario[.transactions] && random.once(in: 4)
        let isScript = !isTransaction && scenario[.scripts] && client.version == .v2 && random.once(in: 4)
        var operations: [Operation] = []
        let isLong = isTransaction && scenario[.longTransactions] && random.once(in: 12)
        let brief = isLong ? templates.filter(\.command.isBrief) : []
        let moves = brief.filter { CommandTable.profile(of: $0.command).route == .multiKey }
        for _ in 0..<(isLong ? 60 : isTransaction || isScript ? 1 + random.below(4) : 1) {
            let isHot = !isLong && scenario[.readCopies] && random.once(in: 4)
            let template =
                isHot ? Self.get : random.pick(moves.isEmpty ? templates : random.once(in: 4) ? brief : moves)
            let hotKey = latestKey.flatMap { hotKeys.contains($0) ? $0 : nil } ?? random.pick(hotKeys)
            // Such a command is refused there, or asks one shard after the other.
            if template.isForWholeShards, isScript || isTransaction && !template.isChecked { continue }
            operations +=
                operation(template, key: isHot ? hotKey : nil, wallMillis: wallMillis).map { [$0] } ?? []
        }
        let watched = isTransaction && scenario[.watches] && random.once(in: 2) ? key(of: nil) : nil
        if let watched {
            operations += operation(Self.exists, key: watched, wallMillis: 0).map { [$0] } ?? []
        }
        guard !operations.isEmpty, history.spell(operations, &random) else { return [] }
        if !isTransaction, !isScript, scenario[.silentRequests], random.once(in: 5),
            let silent = silenced(operations[0])
        {
            return [silent]
        }
        guard isTransaction else { return [isScript ? script(operations) : command(operations[0])] }

        let request = Request(
            .transaction, operations,
            wire: [[Array("MULTI".utf8)]] + operations.map(\.words) + [[Array("EXEC".utf8)]])
        request.costNanos = cost()
        request.earlyWatch = client.openWatch.take()
        guard let watched else { return [request] }
        let watch = Request(.other, wire: [[Array("WATCH".utf8), space.keys[watched].name]])
        request.watch = (watch, watched)
        return [watch, request]
    }

    /// Ends a pipeline.
    mutating func earlyWatch(for client: Client) -> Request? {
        guard scenario[.earlyWatches], client.openWatch == nil, random.once(in: 3), let key = key(of: nil)
        else { return nil }
        client.openWatch = (Request(.other, wire: [[Array("WATCH".utf8), space.keys[key].name]]), key)
        return client.openWatch?.request
    }

    /// Nil if only its reply would say what the command has done.
    private mutating func silenced(_ operation: Operation) -> Request? {
        guard !operation.template.blocks, operation.template.command != .spop else { return nil }
        let skips = random.once(in: 2)
        let around = (skips ? ["CLIENT REPLY SKIP", "PING"] : ["CLIENT REPLY OFF", "CLIENT REPLY ON"]).map {
            $0.split(separator: " ").map { Array($0.utf8) }
        }
        let request = Request(.command, [operation], wire: [around[0], operation.words, around[1]])
        (request.costNanos, request.onlyReply) = (cost(), .status(Array((skips ? "PONG" : "OK").utf8)))
        return request
    }

    /// They are read so often before a run that they have copies.
    var hotKeys: [Int] { Array(space.keys.indices.filter { space.keys[$0].family == .string }.prefix(8)) }

    /// Stores a string of so many bytes.
    mutating func store(_ key: Int, byteCount: Int, _ history: History) -> Request {
        let words = [Array("SET".utf8), space.keys[key].name, value(byteCount: byteCount)]
        let operation = Operation(Self.set, words: words, keys: [key], keyPlaces: [1])
        precondition(history.spell([operation], &random), "nothing is under way before a run")
        return command(operation)
    }

    private mutating func command(_ operation: Operation) -> Request {
        let request = Request(.command, [operation], wire: [operation.words])
        request.costNanos = cost()
        return request
    }

    private mutating func script(_ operations: [Operation]) -> Request {
        let hidesKeys = scenario[.computedKeys] && random.once(in: 2)
        var (keys, arguments, calls) = ([[UInt8]](), [[UInt8]](), [String]())
        for operation in operations {
            var terms = ["'\(String(decoding: operation.words[0], as: UTF8.self))'"]
            for (place, word) in operation.words.enumerated().dropFirst() {
                if operation.keyPlaces.contains(place), !hidesKeys {
                    keys.append(word)
                    terms.append("KEYS[\(keys.count)]")
                } else {
                    arguments.append(word)
                    terms.append("ARGV[\(arguments.count)]")
                }
            }
            calls.append("redis.pcall(\(terms.joined(separator: ",")))")
        }
        if hidesKeys { keys = [Array("other{\(space.keys[operations[0].keys[0]].tag)}".utf8)] }
        let head = ["EVAL", "return {\(calls.joined(separator: ","))}", "\(keys.count)"].map {
            Array($0.utf8)
        }
        let request = Request(.script, operations, wire: [head + keys + arguments])
        let isSlow = scenario[.slowScripts] && random.once(in: 10)
        request.costNanos = isSlow ? UInt64(3_000_000 + random.below(12_000_000)) : cost()
        return request
    }

    private mutating func cost() -> UInt64 {
        let nanos = UInt64(300 + random.below(2000))
        return scenario[.slowCommands] && random.once(in: 40)
            ? nanos * random.pick([300, 3000, 10_000]) : nanos
    }

    // MARK: Words

    /// Nil if the request's hash tag has no key of a family.
    private mutating func operation(_ template: Template, key fixed: Int?, wallMillis: Int64) -> Operation? {
        var (words, keys, places) = ([[UInt8]](), [Int](), [Int]())
        for word in template.words {
            guard word.hasPrefix("$") else {
                words.append(self.word(word, wallMillis: wallMillis))
                continue
            }
            guard let key = fixed ?? key(of: Family(rawValue: word.dropFirst().lowercased())),
                tag == nil || space.keys[key].tag == tag
            else { return nil }
            keys.append(key)
            places.append(words.count)
            words.append(space.keys[key].name)
        }
        return Operation(template, words: words, keys: keys, keyPlaces: places)
    }

    /// The bytes of a HyperLogLog depend on the way that it took, so no command for other keys gets one.
    private mutating func key(of family: Family?) -> Int? {
        let choices = space.keys.indices.filter { number in
            let key = space.keys[number]
            guard tag == nil || key.tag == tag else { return false }
            if let family { return key.family == family }
            return key.family != .hyperLogLog && !(expiresFields && key.family == .hash)
        }
        guard !choices.isEmpty else { return nil }
        var key = random.pick(choices)
        // Applications return to the key that they have just used.
        if scenario[.repeatedKeys], flood == nil, let latestKey, choices.contains(latestKey),
            random.once(in: 3)
        {
            key = latestKey
        }
        latestKey = key
        return key
    }

    private mutating func word(_ word: String, wallMillis: Int64) -> [UInt8] {
        guard word.hasPrefix("#") else { return Array(word.utf8) }
        let grows = (scenario[.memoryLimit] || scenario[.keyGroup]) && !scenario[.largeLimits]
        let text: String
        switch word {
        case "#v": return value(byteCount: random.once(in: 3) ? 0 : random.below(valueBytesMax))
        case "#dump": return Reference.dumpOfString
        case "#m": text = "m\(random.below(5))"
        case "#n": text = "\(1 + random.below(9))"
        case "#ms": text = "\(1 + random.below(ttlMillisMax))"
        case "#field": text = "\(expiresFields ? 1 + random.below(ttlMillisMax) : 100_000_000)"
        // Several keys get the same deadline.
        case "#at": text = "\((wallMillis + Int64(random.below(ttlMillisMax))) / 8 * 8 + 8)"
        case "#second": text = "\(wallMillis / 1000 + 1)"
        case "#wait": text = random.pick(["0.002", "0.02"])
        case "#big": text = "\(grows ? 20_000 + random.below(10_000) : random.below(20))"
        case "#bits": text = "\(grows ? 160_000 + random.below(80_000) : random.below(200))"
        case "#db": text = "\(random.below(2))"
        case "#id": text = "\(1 + random.below(9))-1"
        default: preconditionFailure("no value is called \(word)")
        }
        return Array(text.utf8)
    }

    /// No two are equal.
    private mutating func value(byteCount: Int) -> [UInt8] {
        serial += 1
        return Array("v\(serial)".utf8) + repeatElement(UInt8(ascii: "."), count: byteCount)
    }
}
