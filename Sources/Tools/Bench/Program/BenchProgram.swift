import Glibc
import Reactor
import Synchronization
import Wire

/// A run from start to end: looks up where the load goes, starts the cores, watches them, adds up what they counted.
package enum BenchProgram {
    /// Runs the load and reports. The process's exit code: 0 if the server answered and nothing was wrong, else 1;
    /// 2 if a search has found no rate, or a replay differences.
    package static func run(_ options: BenchOptions) -> Int32 {
        Interrupts.block()
        allowFiles()
        do throws(OptionError) {
            if options.p99BoundNanos != nil { return try SearchProgram.run(options) }
            let summary = try measure(options)
            try report(text: summary.text, json: summary.json, isFailure: summary.exitCode != 0, options)
            return summary.exitCode
        } catch {
            Output.write("coronet bench: \(error)\n", to: 2)
            return 1
        }
    }

    /// As many connections as the machine allows without asking it for more.
    private static func allowFiles() {
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        var limit = rlimit()
        // Safe: the limit is filled, then read, during the calls. Where that fails, connections say so.
        guard unsafe getrlimit(resource, &limit) == 0 else { return }
        limit.rlim_cur = limit.rlim_max
        _ = unsafe setrlimit(resource, &limit)
    }

    /// The load without the report.
    static func measure(_ options: BenchOptions) throws(OptionError) -> Summary {
        let cores = options.coreCount
        // Contradictions are found here, before anything starts.
        if options.replay == nil {
            _ = try Plan(options, core: 0, of: cores)
        } else {
            try options.check(cores: cores)
        }
        var source = MapSource(options)
        let map = try source.first()
        let watched = try probeCPUs(options)
        var (probe, probeError): (PauseProbe?, String?) = (nil, nil)
        do throws(OptionError) {
            if options.rate != nil { probe = try PauseProbe.start(on: watched) }
        } catch {
            probeError = error.description
        }
        defer { probe?.stop() }
        let board = RunBoard(map, cores: cores, pauses: probe?.log)
        let run = UInt32(truncatingIfNeeded: SystemClock.wallNanos)
        var threads: [CoreThread] = []
        for core in 0..<cores {
            threads.append(try CoreThread(core, options, board, run: run))
        }
        var watch = Watch(board, options, source)
        watch.untilEnd()
        var tallies: [Tally] = []
        var failure: OptionError?
        for (core, thread) in threads.enumerated() {
            thread.join()
            switch board.cores[core].result.withLock({ $0 }) {
            case .success(let tally)?: tallies.append(tally)
            case .failure(let error)?: failure = error
            case nil: failure = OptionError("a generator core ended without a result")
            }
        }
        if let failure { throw failure }
        if let probe {
            probe.stop()
            for core in tallies.indices { tallies[core].outsidePauses?.settle(by: probe.log) }
        }
        var summary = Summary(options, tallies)
        (summary.pauses, summary.probeError) = (probe?.log.counts.withLock { $0 }, probeError)
        summary.wasInterrupted = board.isStopped.load(ordering: .relaxed)
        return summary
    }

    /// Writes a result where the options say.
    static func report(text: String, json: String, isFailure: Bool, _ options: BenchOptions)
        throws(OptionError)
    {
        let jsonToOutput = options.json == "-"
        if !options.quiet { Output.write(text, to: jsonToOutput ? 2 : 1) }
        if jsonToOutput {
            Output.write(json, to: 1)
        } else if let path = options.json {
            try write(json, to: path)
        }
        if options.quiet, isFailure { Output.write(text, to: 2) }
    }

    static func write(_ text: String, to path: String) throws(OptionError) {
        if let failure = Output.write(text, toFile: path) {
            throw OptionError("cannot write \(path): \(failure)")
        }
    }

    /// Throws if they, or the generator's, are not this process's to use.
    static func probeCPUs(_ options: BenchOptions) throws(OptionError) -> [Int] {
        let allowed = Affinity.pinnableCPUs().map(\.number)
        for (option, cpus) in [("--cpus", options.cpus), ("--probe-cpus", options.probeCPUs ?? [])] {
            for cpu in cpus where !allowed.contains(cpu) {
                throw OptionError("\(option): this process may not use processor \(cpu)")
            }
        }
        return options.probeCPUs ?? allowed
    }
}

/// The thread of one generator core.
struct CoreThread {
    private final class Handle {
        var thread: PinnedThread?

        init(_ thread: consuming PinnedThread) { self.thread = consume thread }
    }

    private let handle: Handle

    init(_ core: Int, _ options: BenchOptions, _ board: RunBoard, run: UInt32) throws(OptionError) {
        let cpu = options.cpus.isEmpty ? nil : CPU(number: options.cpus[core])
        do throws(PinnedThread.Failure) {
            handle = Handle(
                try PinnedThread(name: "bench-\(core)", cpu: cpu) {
                    let result = CoreThread.generate(core, options, board, run)
                    board.cores[core].result.withLock { $0 = result }
                    board.cores[core].stage.store(.ended, ordering: .releasing)
                })
        } catch {
            throw OptionError(error.description)
        }
    }

    /// Waits until the core has ended.
    func join() { handle.thread.take()?.join() }

    /// The life of a core, on its thread.
    private static func generate(
        _ core: Int, _ options: BenchOptions, _ board: RunBoard, _ run: UInt32
    ) -> Result<Tally, OptionError> {
        do throws(OptionError) {
            if let own = options.replay {
                let replay = try Replay.open(options, own, board: board)
                var loop = ReplayCore(ring: try makeRing(connections: options.connections), replay: replay)
                return .success(try loop.run())
            }
            let plan = try Plan(options, core: core, of: options.coreCount)
            let ring = try makeRing(connections: plan.lanesPerEndpoint)
            var generator = GeneratorCore(ring: ring, state: GeneratorState(plan, board: board, run: run))
            generator.security = options.security
            return .success(generator.run())
        } catch {
            return .failure(error)
        }
    }

    private static func makeRing(connections: Int) throws(OptionError) -> IORing {
        var configuration = RingConfiguration()
        // Every connection may have a send and an answer to report at once.
        while configuration.completionEntries < 4 * connections, configuration.completionEntries < 65536 {
            configuration.completionEntries *= 2
        }
        do { return try IORing.make(configuration, backend: .auto) } catch { throw OptionError("\(error)") }
    }
}
