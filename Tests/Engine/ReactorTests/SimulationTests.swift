import Testing

@testable import Reactor
@testable import SimulatedIO

/// A core's loop in miniature, generic over the driver as the node's is: echoes in capitals, one send in flight,
/// `w` wakes the next core, `q` closes.
@safe
struct MiniCore<Driver: RingDriver & ~Copyable>: ~Copyable {
    var driver: Driver
    let next: WakeHandle
    var events = EventBatch(capacity: 8)
    var pending: [SocketID: [UInt8]] = [:]
    // Unsafe because the memory of a send must not move while it is in flight.
    var sending: [SocketID: UnsafeMutableRawBufferPointer] = unsafe [:]
    var closing: Set<SocketID> = []
    var woken = 0

    init(_ driver: consuming Driver, next: WakeHandle) {
        self.driver = driver
        self.next = next
        self.driver.listen(on: -1, index: 0)
    }

    mutating func turn() {
        driver.turn(until: driver.now().advanced(byMillis: 100), into: &events)
        for index in 0..<events.count { handle(events[index]) }
    }

    private mutating func handle(_ event: Event) {
        let socket = event.socket
        switch event.kind {
        case .accepted: driver.startReceiving(socket)
        case .received:
            let bytes = copy(driver.bytes(of: event.buffer, count: Int(event.count)))
            driver.recycle(event.buffer)
            guard !closing.contains(socket) else { return }
            if bytes.contains(UInt8(ascii: "w")) { driver.wake(next) }
            pending[socket, default: []] += bytes.map { $0 >= 97 && $0 <= 122 ? $0 - 32 : $0 }
            if bytes.contains(UInt8(ascii: "q")) { close(socket) } else { flush(socket) }
        case .sent:
            unsafe sending.removeValue(forKey: socket)?.deallocate()
            flush(socket)
        case .peerClosed, .receiveFailed, .sendFailed: if !closing.contains(socket) { close(socket) }
        case .closed:
            closing.remove(socket)
            pending[socket] = nil
            unsafe sending.removeValue(forKey: socket)?.deallocate()
        case .woken: woken += 1
        case .sentPart, .acceptFailed, .connected, .connectFailed, .fileOpened, .fileRead, .fileWritten,
            .fileSynced,
            .fileClosed, .fileAllocated, .fileCut, .fileRenamed, .fileRemoved:
            break
        }
    }

    private mutating func flush(_ socket: SocketID) {
        guard unsafe sending[socket] == nil, !closing.contains(socket) else { return }
        guard let bytes = pending.removeValue(forKey: socket), !bytes.isEmpty else { return }
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 1)
        unsafe memory.copyBytes(from: bytes)
        unsafe sending[socket] = memory
        unsafe driver.send(socket, UnsafeRawBufferPointer(memory), isAwaited: true)
    }

    private mutating func close(_ socket: SocketID) {
        closing.insert(socket)
        driver.close(socket)
    }
}

@Suite struct SimulationTests {
    private func world(_ seed: UInt64, cores: Int = 1, buffers: Int = 4, of size: Int = 64) -> SimulatedWorld
    {
        var configuration = SimulatedWorld.Configuration()
        configuration.cores = cores
        configuration.bufferCount = buffers
        configuration.bufferSize = size
        return SimulatedWorld(seed: seed, configuration)
    }

    /// Two cores, many clients, everything that clients do; returns the trace and what the clients read.
    private func run(seed: UInt64) -> (trace: UInt64, replies: [[UInt8]]) {
        let world = world(seed, cores: 2)
        var left = MiniCore(SimulatedRing(world, core: 0), next: WakeHandle(rawValue: 1))
        var right = MiniCore(SimulatedRing(world, core: 1), next: WakeHandle(rawValue: 0))
        var peers: [SimulatedPeer] = []
        for step in 0..<400 {
            if step < 300 && world.random.once(in: 10) {
                peers.append(world.connect(core: world.random.below(2)))
            }
            if let peer = peers.randomElement(using: &world.random), !peer.isFinished, !peer.isReset {
                switch world.random.below(20) {
                case 0: peer.reset()
                case 1: peer.finish()
                case 2: peer.send("q")
                case 3: peer.window = 10
                case 4: peer.window = .max
                default: peer.send((0..<world.random.below(200)).map { UInt8(97 + $0 % 26) })
                }
            }
            if world.random.once(in: 5) { world.advance(byMillis: world.random.below(50)) }
            if world.isRunnable(core: 0) { left.turn() }
            if world.isRunnable(core: 1) { right.turn() }
        }
        #expect(left.driver.buffersOnLoan == 0)
        return (world.trace, peers.map(\.arrived))
    }

    @Test(arguments: [1 as UInt64, 2, 3, 0xDEAD])
    func theSameSeedGivesTheSameTrace(seed: UInt64) {
        let (first, second) = (run(seed: seed), run(seed: seed))
        #expect(first.trace == second.trace)
        #expect(first.replies == second.replies)
        #expect(first.trace != run(seed: seed + 1).trace)
    }

    @Test(arguments: [1 as UInt64, 7, 42])
    func streamsAreCutButWhole(seed: UInt64) {
        let world = world(seed)
        var core = MiniCore(SimulatedRing(world, core: 0), next: WakeHandle(rawValue: 0))
        let peer = world.connect(core: 0)
        let text = (0..<1000).map { UInt8(97 + $0 % 15) }
        peer.send(text)
        var turns = 0
        while world.isRunnable(core: 0) && turns < 1000 {
            core.turn()
            turns += 1
        }
        #expect(peer.read() == text.map { $0 - 32 })
        #expect(turns > 1000 / 64, "seed \(seed): the stream came in one piece")
        #expect(turns < 1000)
    }

    @Test func aSlowReaderHoldsTheSendUntilItReads() {
        let world = world(5)
        var core = MiniCore(SimulatedRing(world, core: 0), next: WakeHandle(rawValue: 0))
        let peer = world.connect(core: 0)
        peer.window = 10
        peer.send("abcdefghijklmnoprstuv")
        for _ in 0..<20 where world.isRunnable(core: 0) { core.turn() }
        #expect(peer.arrived.count == 10)
        #expect(!world.isRunnable(core: 0))
        #expect(peer.read(upTo: 4) == Array("ABCD".utf8))
        #expect(world.isRunnable(core: 0))
        core.turn()
        #expect(peer.arrived.count == 10)
        peer.window = .max
        for _ in 0..<20 where world.isRunnable(core: 0) { core.turn() }
        #expect(peer.read() == Array("EFGHIJKLMNOPRSTUV".utf8))
    }

    @Test func exhaustedBuffersStopReceivingUntilOneIsRecycled() {
        let world = world(6, buffers: 2, of: 8)
        var ring = SimulatedRing(world, core: 0)
        var events = EventBatch(capacity: 16)
        ring.listen(on: -1, index: 0)
        let peer = world.connect(core: 0)
        peer.send(0..<100)
        ring.turn(until: nil, into: &events)
        ring.startReceiving(events[0].socket)
        var held: [BufferID] = []
        for _ in 0..<10 {
            ring.turn(until: nil, into: &events)
            for index in 0..<events.count { held.append(events[index].buffer) }
        }
        #expect(held.count == 2)
        #expect(!world.isRunnable(core: 0))
        ring.recycle(held[0])
        #expect(world.isRunnable(core: 0))
        ring.turn(until: nil, into: &events)
        #expect(events.count == 1)
        // A buffer read after it was recycled shows nonsense, not what was there by luck.
        ring.recycle(events[0].buffer)
        ring.recycle(held[1])
    }

    @Test func aWakeTravelsWithTheNextTurn() {
        let world = world(8, cores: 2)
        var left = SimulatedRing(world, core: 0)
        var right = SimulatedRing(world, core: 1)
        var events = EventBatch(capacity: 4)
        left.turn(until: nil, into: &events)
        right.turn(until: nil, into: &events)
        #expect(!world.isRunnable(core: 1))
        left.wake(right.wakeHandle)
        #expect(!world.isRunnable(core: 1))
        left.turn(until: nil, into: &events)
        #expect(world.isRunnable(core: 1))
        right.turn(until: nil, into: &events)
        #expect(events.count == 1 && events[0].kind == .woken)
        #expect(!world.isRunnable(core: 1))
    }

    @Test func deadlinesAndClocksAreTheTests() {
        let world = world(9)
        var ring = SimulatedRing(world, core: 0)
        var events = EventBatch(capacity: 4)
        let start = ring.now()
        let wall = ring.wallClockNanos()
        ring.turn(until: start.advanced(byMillis: 30), into: &events)
        #expect(world.nextDeadline == start.advanced(byMillis: 30))
        #expect(!world.isRunnable(core: 0))
        if let deadline = world.nextDeadline { world.advance(to: deadline) }
        #expect(world.isRunnable(core: 0))
        #expect(ring.wallClockNanos() == wall + 30_000_000)
        // The calendar may be wrong, the clock never runs back.
        world.wallClockMillis -= 5000
        #expect(ring.now() == start.advanced(byMillis: 30))
    }

    @Test func closedSlotsAreReusedUnderANewGeneration() {
        let world = world(10)
        var core = MiniCore(SimulatedRing(world, core: 0), next: WakeHandle(rawValue: 0))
        let first = world.connect(core: 0)
        first.send("hello")
        core.turn()
        first.send("q")
        for _ in 0..<10 { core.turn() }
        #expect(first.isClosed)
        let second = world.connect(core: 0)
        core.turn()
        #expect(second.socket?.slot == first.socket?.slot)
        #expect(second.socket?.generation == 2)
    }
}
