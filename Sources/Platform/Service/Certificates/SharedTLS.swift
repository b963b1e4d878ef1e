import Configuration
import Logging
import Reactor
import Synchronization
import TLS

/// A node's certificates, as sources of sessions. Shared by all cores.
package final class SharedTLS: Sendable {
    private struct State {
        var sources: [TLSUse: TLSSource] = [:]
        var workers: HandshakeWorkers?
        var logger: Logger?
        var handshakesMax = 0
        var refusalByNodes: String?
    }

    /// Unfinished handshakes over all listeners. Each holds a descriptor and some 50 KiB.
    private static let handshakesMax = 8192

    private let state = Mutex(State())

    package init() {}

    /// On the main thread, before the cores start.
    /// - Parameters:
    ///   - listenerCount: TLS listeners over all cores.
    ///   - descriptorCount: What the node needs without handshakes, which must not take any of those.
    package func start(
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
    package func install(_ contexts: TLSContexts) {
        state.withLock { state in
            guard let workers = state.workers, let logger = state.logger else { return }
            state.refusalByNodes = contexts.refusalByNodes
            if let refusal = contexts.refusalByNodes { logger.warning("TLS: \(refusal)") }
            for (use, context) in contexts.byUse {
                state.sources[use]?.use(context)
                guard state.sources[use] == nil else { continue }
                state.sources[use] = TLSSource(context, workers: workers) { logger.warning("\($0)") }
            }
        }
    }

    /// Reads the certificate files again. A failure is logged, and the old certificates stay.
    package func reload(from store: SettingsStore, logger: Logger) {
        do throws(ConfigProblem) {
            let contexts = try TLSContexts(store)
            install(contexts)
            if !contexts.byUse.isEmpty { logger.notice("reloaded the TLS certificates") }
        } catch {
            logger.warning("keeping the old TLS certificates: \(error.directive): \(error.reason)")
        }
    }

    /// Nil if the settings have never asked for it.
    package func source(for use: TLSUse) -> TLSSource? { state.withLock { $0.sources[use] } }

    /// Nil on a node without TLS.
    package var report: TLSReport? {
        let sources = state.withLock { Array($0.sources.values) }
        guard !sources.isEmpty else { return nil }
        return TLSReport(
            handshakeCount: sources.reduce(0) { $0 + $1.sessionCount.load(ordering: .relaxed) },
            failureCount: sources.reduce(0) { $0 + $1.failureCount.load(ordering: .relaxed) },
            expirySeconds: sources.compactMap(\.context.expirySeconds).min(),
            validities: sources.flatMap(\.context.validities),
            refusalByNodes: state.withLock { $0.refusalByNodes })
    }

    /// Makes a ring encrypt the connections of a listener. Returns 0, or an errno value.
    package func secure(listener number: Int, on ring: inout IORing) -> Int32 {
        guard let source = source(for: ListenerIndex(listener: number) == .bus ? .bus : .clients) else {
            preconditionFailure("certificates are loaded before a TLS port is opened")
        }
        return ring.secure(listener: number, with: source, handshakesMax: state.withLock { $0.handshakesMax })
    }
}

/// What INFO says about TLS.
package struct TLSReport: Sendable {
    package var handshakeCount = 0
    package var failureCount = 0
    /// When the first of the node's own certificates expires, in Unix seconds.
    package var expirySeconds: Int?
    /// Of those certificates and their issuers.
    package var validities: [Range<Int>] = []
    /// Why other nodes will refuse new links with this one.
    package var refusalByNodes: String?
}
