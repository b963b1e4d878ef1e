import Glibc
import Node
import NodeControl
import PerfSupport
import Reactor
import SimulatedIO
import Wire

/// A simulated node with the same number of clients on every core.
final class Simulation {
    /// Simulated time from one round of requests to the next.
    static let roundNanos: UInt64 = 100_000

    let world: SimulatedWorld
    let node: SteppedNode<SimulatedRing>
    let cores: Int
    /// Whether callgrind counts its turns.
    let isCounted: Bool
    /// The nodes that run beside it.
    weak var network: Network?
    private(set) var turns = 0
    /// By core.
    private var clients: [[SimulatedPeer]] = []
    private var deadlines: [Instant]

    init(cores: Int, connections: Int, directives: [String: String], number: Int = 0) throws {
        var configuration = SimulatedWorld.Configuration()
        (configuration.cores, configuration.cutsStreams) = (cores, false)
        configuration.bufferCount = max(16, 2 * connections)
        let world = SimulatedWorld(seed: 1, configuration)
        world.disk.faults.cutsTransfers = false
        (self.world, self.cores, isCounted) = (world, cores, number == 0)
        deadlines = Array(repeating: .past, count: cores)
        node = try SteppedNode(
            cores: cores, directives: directives, arenaBytes: 128 << 20, disk: world.disk,
            seed: UInt64(number + 1), controlPlane: StandardControlPlane.self
        ) { SimulatedRing(world, core: $0) }
        for _ in 0..<20 {
            settle()
            world.advance(byMillis: 10)
        }
        clients = (0..<cores).map { core in (0..<connections).map { _ in world.connect(core: core) } }
        settle()
    }

    /// Has every client send `pipeline` requests, and runs the cores until all are answered. Returns their number.
    /// - Parameter request: the next request of a client of this core.
    @discardableResult
    func round(pipeline: Int, request: (_ core: Int) -> [UInt8]) -> Int {
        for core in 0..<cores {
            for client in clients[core] {
                for _ in 0..<pipeline { client.send(request(core)) }
            }
        }
        for _ in 0..<10_000 {
            if let network {
                network.step(nanos: Self.roundNanos)
            } else {
                settle()
                world.advance(to: world.now.advanced(byNanoseconds: Self.roundNanos))
            }
            guard clients.joined().allSatisfy({ replyCount($0.arrived) == pipeline }) else { continue }
            for client in clients.joined() { _ = client.read() }
            return clients.joined().count * pipeline
        }
        fail("requests were not answered within a simulated second")
    }

    /// Gives the cores turns in rotation until none has work.
    func settle(from first: Int = 0) {
        for _ in 0..<100_000 {
            let before = turns
            for place in 0..<cores {
                let core = (first + place) % cores
                guard world.isRunnable(core: core) || deadlines[core] <= world.now else { continue }
                if isCounted { turnOfCore(node, core, depth: core) } else { node.turn(core: core) }
                deadlines[core] = node.sleep(core: core)
                turns += 1
            }
            if turns == before { return }
        }
        fail("the cores never come to rest")
    }

    /// Complete replies in these bytes. An error would measure something else, and ends the run. So does a missing key, except
    /// in a cluster, whose load reads keys that may be evicted.
    private func replyCount(_ bytes: [UInt8]) -> Int {
        var parser = ReplyParser()
        var (start, count) = (0, 0)
        while case .reply(_, let length) = parser.next(bytes.raw.extracting(start..<bytes.count)) {
            let isMiss = bytes[start + 1] == UInt8(ascii: "-")
            if bytes[start] == UInt8(ascii: "-") || isMiss && network == nil {
                fail("unexpected reply: \(String(decoding: bytes[start..<start + length], as: UTF8.self))")
            }
            (start, count) = (start + length, count + 1)
        }
        return count
    }
}

/// Callgrind counts inside this function, which it finds by name.
@_silgen_name("counted_turn") @inline(never) @_optimize(none)
func countedTurn(_ node: SteppedNode<SimulatedRing>, _ core: Int) { node.turn(core: core) }

/// Callgrind tells the cores apart by the depth of this recursion.
@_silgen_name("turn_of_core") @inline(never) @_optimize(none)
func turnOfCore(_ node: SteppedNode<SimulatedRing>, _ core: Int, depth: Int) {
    if depth > 0 { turnOfCore(node, core, depth: depth - 1) } else { countedTurn(node, core) }
}

/// Callgrind discards its counts at this call of the C library, which nothing else makes and the optimiser cannot remove.
func beginMeasuredPhase() { _ = getppid() }
