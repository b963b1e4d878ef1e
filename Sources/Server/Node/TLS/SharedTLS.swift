import Configuration
import Logging
import Reactor
import Service
import Synchronization
import TLS

/// A node's certificates, as sources of sessions. Shared by all cores.
final class SharedTLS: Sendable {
    private struct State {
        var sources: [TLSUse: TLSSource] = [:]
        var workers: HandshakeWorkers?
        var logger: Logger?
        var handshakesMax = 0
    }

    /// Unfinished handshakes over all listeners. Each holds a descriptor and some 50 KiB.
    private static let handshakesMax = 8192

    private let state = Mutex(State())

    /// On the main thread, before the cores start.
    /// - Parameters:
    ///   - listenerCount: TLS listeners over all cores.
    ///   - descriptorCount: What the node needs without handshakes, which must not take any of those.
    func start(
        _ contexts: TLSContexts, cpus: [CPU], logger: Logger, listenerCount: Int, descriptorCount: UInt
    ) {
        var room = 0
        if listenerCount > 0 {
            let granted = ProcessReport.raiseDescriptorLimit(to: descriptorCount + UInt(Self.handshakesMax))
            room = min(Int(clamping: granted) - Int(descriptorCount), Self.handshakesMax) / listenerCount
        }
        state.withLock {
            $0 = State(workers: HandshakeWorkers(cpus: cpus), logger: logger, handshakesMax: max(128, room))
        }
        install(contexts)
    }

    /// New connections use these contexts.
    func install(_ contexts: TLSContexts) {
        state.withLock { state in
            guard let workers = state.workers, let logger = state.logger else { return }
            for (use, context) in contexts.byUse {
                state.sources[use]?.use(context)
                guard state.sources[use] == nil else { continue }
                state.sources[use] = TLSSource(context, workers: workers) { logger.warning("\($0)") }
            }
        }
    }

    /// Nil if the settings have never asked for it.
    func source(for use: TLSUse) -> TLSSource? { state.withLock { $0.sources[use] } }

    /// Nil on a node without TLS.
    var report: TLSReport? {
        let sources = state.withLock { Array($0.sources.values) }
        guard !sources.isEmpty else { return nil }
        return TLSReport(
            handshakeCount: sources.reduce(0) { $0 + $1.sessionCount.load(ordering: .relaxed) },
            failureCount: sources.reduce(0) { $0 + $1.failureCount.load(ordering: .relaxed) },
            expirySeconds: sources.compactMap(\.context.expirySeconds).min())
    }

    /// Makes a ring encrypt the connections of a listener. Returns 0, or an errno value.
    func secure(listener number: Int, on ring: inout IORing) -> Int32 {
        guard let source = source(for: ListenerIndex(listener: number) == .bus ? .bus : .clients) else {
            preconditionFailure("certificates are loaded before a TLS port is opened")
        }
        return ring.secure(listener: number, with: source, handshakesMax: state.withLock { $0.handshakesMax })
    }
}

extension NodeContext {
    /// Reads the certificate files again. A failure is logged, and the old certificates stay.
    func reloadCertificates() {
        configuration.withLock { store in
            do throws(ConfigProblem) {
                let contexts = try TLSContexts(store)
                tls.install(contexts)
                if !contexts.byUse.isEmpty { logger.notice("reloaded the TLS certificates") }
            } catch {
                logger.warning("keeping the old TLS certificates: \(error.directive): \(error.reason)")
            }
        }
    }
}

extension Connection.Flags {
    /// It came through a TLS port.
    static let tls = Self(rawValue: 1 << 34)
}

extension CoreState {
    /// The core ports that a client is told of: those of its own transport, if there are any.
    func corePorts(for connection: Int) -> [UInt16] {
        let base = tuning.tls.corePortBase
        guard base != 0, connections[connection].flags.contains(.tls) else { return node.corePorts }
        return (0..<coreCount).map { base + UInt16($0) }
    }

    /// Whether a client uses TLS and the cluster bus does not, or the reverse.
    func usesOtherPort(_ connection: Int) -> Bool {
        connections[connection].flags.contains(.tls) != tuning.tls.coversCluster
    }
}
