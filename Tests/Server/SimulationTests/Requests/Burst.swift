import Reactor

/// Pipelines that store new keys, as batch jobs do. Under `largeLimits` they bring several times the limit, which the few keys of the
/// `KeySpace` never could. Only their memory and their refusals are judged.
struct Burst {
    private enum Kind: CaseIterable { case set, setBit, script, computingScript, copy, bitOp }

    /// The limits have room for so many values of `valueBytes`, which are stored before the run.
    static let ballastCount = 400
    static let valueBytes = 8000

    private let kind: Kind
    private var pipelinesLeft = 8
    private var serial = 0

    init(_ random: inout SimulatedRandom) { kind = random.pick(Kind.allCases + [.setBit]) }

    /// What docs/memory.md allows, with two values for each of eight cores, or the plain writes that are under way.
    var excessPercentMax: Int {
        switch kind {
        case .set: 10
        case .setBit, .script, .computingScript: 18
        case .copy, .bitOp: 38
        }
    }

    static func store(_ key: String) -> Request { Request("SETBIT", key, "\(8 * valueBytes)", "1") }

    mutating func pipeline(_ random: inout SimulatedRandom) -> [Request] {
        guard pipelinesLeft > 0, random.once(in: 3) else { return [] }
        pipelinesLeft -= 1
        let (first, source) = (serial, "sburst\(serial)")
        serial += 50 + random.below(200)
        let requests =
            [Self.store(source)] + (first + 1..<serial).map { request(storing: "sburst\($0)", from: source) }
        for request in requests.prefix(kind == .set ? 1 : .max) { request.isGrowingBurst = true }
        return requests
    }

    private func request(storing key: String, from source: String) -> Request {
        switch kind {
        case .set: Request("SET", key, String(repeating: "x", count: Self.valueBytes / 8))
        case .setBit: Self.store(key)
        case .script:
            Request("EVAL", "return redis.call('SETRANGE', KEYS[1], \(Self.valueBytes), 1)", "1", key)
        case .computingScript:
            Request("EVAL", "return redis.call('SETRANGE', ARGV[1], \(Self.valueBytes), 1)", "0", key)
        case .copy: Request("COPY", source, key)
        case .bitOp: Request("BITOP", "NOT", key, source)
        }
    }
}
