import ClusterAdmin
import Glibc
import Logging
import Reactor
import Service
import Synchronization

/// The main thread of `coronet proxy`.
package struct ProxyProgram {
    private struct Failure: Error, CustomStringConvertible { let description: String }

    private final class Counter: Sendable { let value = Atomic(0) }

    private let context: ProxyContext
    private let log: Logger
    private let runningCores = Counter()

    /// Serves until SIGTERM or SIGINT.
    package static func run(_ options: ProxyOptions) throws {
        var options = options
        if let path = options.passwordFile { options.password = try NodeLogin.readPassword(from: path) }
        Signals.block()
        let sink = try LogSink(path: "", format: .plain, level: .notice)
        defer { sink.flush() }
        let log = sink.logger()
        try ProxyProgram(context: ProxyContext(options, tls: ProxyTLS(options, log: log)), log: log).run()
    }

    private func run() throws {
        let options = context.options
        let cpus: [CPU?] = options.cpus?.map { CPU(number: $0) } ?? [nil]
        for case let cpu? in cpus where !Affinity.allowedCPUs().contains(cpu) {
            throw Failure(description: "CPU \(cpu.number) is not available to this process")
        }
        // Subscribers and clients that use WATCH have backend connections of their own.
        let files = ProcessReport.raiseDescriptorLimit(to: UInt(options.clientsMax * 4 + 4096))
        context.fileLimit.store(Int(clamping: files), ordering: .relaxed)
        if files - files / 8 < options.clientsMax {
            log.warning("the limit of \(files) open files is too low for --maxclients")
        }

        try context.resolver.begin()
        let metrics = try ProxyMetrics.serve(context)
        defer { metrics?.stop() }
        let discovery = Discovery(context, log: log)
        try start("discovery") { try discovery.pollNodes() }
        if let etcd = options.etcd { try start("etcd") { discovery.watch(etcd) } }
        guard try wait(until: { context.mapVersion.load(ordering: .acquiring) > 0 }) else { return }

        for (cpu, listeners) in zip(cpus, try ProxyListener.open(options, threadCount: cpus.count, log: log))
        {
            try startCore(on: cpu, with: listeners)
        }
        // A thread may have accepted clients already, so a signal waits for the orderly stop below.
        while runningCores.value.load(ordering: .relaxed) < cpus.count {
            if let text = context.failure.withLock({ $0 }) { throw Failure(description: text) }
            usleep(1000)
        }
        context.isServing.store(true, ordering: .relaxed)
        let ports = [
            options.port == 0 ? nil : "port \(options.port)", options.tlsPort.map { "TLS port \($0)" },
        ]
        log.notice("ready to accept connections on \(ports.compactMap { $0 }.joined(separator: " and "))")
        if let problem = ServiceManager()?.tell(["READY=1"]) {
            log.warning("cannot notify systemd: \(problem)")
        }

        _ = try wait(pollNanos: nil) { false }
        log.notice("shutting down")
        context.isStopping.store(true, ordering: .relaxed)
        _ = try wait { runningCores.value.load(ordering: .relaxed) == 0 }
    }

    private func startCore(on cpu: CPU?, with listeners: [ProxyListener]) throws {
        try start("proxy", on: cpu) { [context, runningCores, log] in
            var ring = try IORing.make(RingConfiguration(), backend: .auto)
            ring.keepWaitingConnections()
            for index in listeners.indices where listeners[index].isTLS {
                guard let source = context.tls.clients else {
                    throw Failure(description: "TLS is not configured")
                }
                let code = ring.secure(listener: index, with: source, handshakesMax: ProxyTLS.handshakesMax)
                guard code == 0 else {
                    throw Failure(description: "cannot prepare for TLS: \(errorName(code))")
                }
            }
            let router = Router(context, log: log)
            router.mailbox = Mailbox(wakeHandle: ring.wakeHandle)
            if let millis = context.options.missAfterMillis {
                router.misses = Misses(afterMillis: millis)
                guard router.misses != nil else {
                    throw Failure(description: "no memory for --miss-after-ms")
                }
            }
            var core = ProxyCore(ring: ring, router: router, listeners: listeners)
            runningCores.value.add(1, ordering: .relaxed)
            core.run()
            runningCores.value.subtract(1, ordering: .relaxed)
        }
    }

    /// An error on the new thread ends the program.
    private func start(_ name: String, on cpu: CPU? = nil, _ body: @escaping @Sendable () throws -> Void)
        throws
    {
        _ = try PinnedThread(name: name, cpu: cpu) { [context] in
            do {
                try body()
            } catch {
                let text = "\(error)"
                context.failure.withLock { $0 = text }
                Signals.reportCoreEnded()
            }
        }
    }

    /// Returns false if a signal to stop comes first.
    private func wait(pollNanos: UInt64? = 20_000_000, until condition: () -> Bool) throws -> Bool {
        while !condition() {
            let signal = Signals.next(withinNanos: pollNanos)
            if case .stop = signal { return false }
            if signal == .reopenLog {
                context.login.reload(with: context.tls.clients) {
                    log.log(level: $1 ? .warning : .notice, "\($0)")
                }
                context.refusals.withLock { $0 = Refusals() }
            }
            if let text = context.failure.withLock({ $0 }) { throw Failure(description: text) }
        }
        return true
    }
}
