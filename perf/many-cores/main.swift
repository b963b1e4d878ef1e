// One operation on a simulated node, whose cores all run on this thread. Prints what the measured phase counted, as JSON.
// `perf/many-cores/count` runs it under callgrind and makes the table.
//
//     many-cores OPERATION CORES CONNECTIONS PIPELINE [DIRECTIVE=VALUE ...]
//     many-cores events CORES
import Glibc
import Node
import PerfSupport
import Service

func fail(_ reason: String) -> Never {
    let line = "many-cores: \(reason)\n"
    _ = unsafe write(2, line, line.utf8.count)
    exit(1)
}

func counts(of simulation: Simulation) -> [String: Int] {
    [
        "messages": simulation.node.sum(\.messagesSent), "wakes": simulation.node.sum(\.wakesSent),
        "turns": simulation.turns, "evictions": simulation.node.evictedKeys,
    ]
}

func measure(_ operation: Operation, cores: Int, connections: Int, pipeline: Int, given: [String: String])
    throws
{
    let directives = operation.directives.merging(given) { $1 }
    let network =
        operation == .everything
        ? try Network(nodes: 2, cores: cores, connections: connections, directives: directives) : nil
    defer { withExtendedLifetime(network) {} }
    let simulation =
        try network?.nodes[0] ?? Simulation(cores: cores, connections: connections, directives: directives)
    var workload = Workload(operation, cores: cores) { simulation.node.owner(of: $0.raw) }
    let keysPerCore = operation == .evictingSet ? 1024 : 256
    for _ in 0..<max(1, keysPerCore / 16 / connections) {
        simulation.round(pipeline: 16) { workload.fill(core: $0) }
    }
    if operation.evicts {
        // By then the clients' buffers are counted. A full node under load stays at 99 % of its limit.
        if let network { network.run(millis: 1000) } else { simulation.world.advance(byMillis: 1000) }
        simulation.round(pipeline: pipeline) { workload.next(core: $0) }
        simulation.node.limitMemory(to: simulation.node.usedBytes / 99 * 100)
        // Until one key goes for each that comes.
        for _ in 0..<keysPerCore / 2 / (connections * pipeline) {
            simulation.round(pipeline: pipeline) { workload.next(core: $0) }
        }
    }
    // Two milliseconds. Each core has the same history at every size: the hot-key sketch samples more densely at first.
    let rounds = 20
    for _ in 0..<rounds { simulation.round(pipeline: pipeline) { workload.next(core: $0) } }
    let before = counts(of: simulation)
    var operations = 0
    beginMeasuredPhase()
    for _ in 0..<rounds { operations += simulation.round(pipeline: pipeline) { workload.next(core: $0) } }
    let counted = counts(of: simulation).merging(before, uniquingKeysWith: -)
    if operation.evicts, counted["evictions"] == 0 { fail("nothing was evicted") }
    report(counted.merging(["operations": operations]) { $1 })
}

func report(_ counts: [String: Int]) {
    let fields = counts.sorted { $0.key < $1.key }.map { "\"\($0.key)\": \($0.value)" }
    print("{\(fields.joined(separator: ", "))}")
}

let arguments = CommandLine.arguments.dropFirst().filter { !$0.contains("=") }
let given = CommandLine.arguments.dropFirst().map { $0.split(separator: "=", maxSplits: 1).map(String.init) }
    .reduce(into: [String: String]()) { if $1.count == 2 { $0[$1[0]] = $1[1] } }
let numbers = arguments.dropFirst().compactMap { Int($0) }
if arguments.first == "events", numbers.count == 1, (2...128).contains(numbers[0]) {
    do { report(try countEvents(cores: numbers[0])) } catch { fail("the node does not start: \(error)") }
    exit(0)
}
guard arguments.count == 4, let operation = arguments.first.flatMap(Operation.init), numbers.count == 3,
    (2...128).contains(numbers[0]), (1...256).contains(numbers[1]), (1...256).contains(numbers[2])
else {
    let names = Operation.allCases.map(\.rawValue).joined(separator: "|")
    fail("usage: many-cores \(names) CORES(2-128) CONNECTIONS(1-256) PIPELINE(1-256)")
}
do {
    try measure(operation, cores: numbers[0], connections: numbers[1], pipeline: numbers[2], given: given)
} catch {
    fail("the node does not start: \(error)")
}
