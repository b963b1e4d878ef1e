import Reactor
import Synchronization

/// A copier and its thread.
final class Worker {
    /// So many offsets are kept for a copier that is behind.
    private static let marksMax = 4096

    /// Empty for memcached.
    let slots: [ClosedRange<Int>]
    let panel: CopierPanel
    private let job: Job
    /// Offsets that the source's primary has had and the target has not, oldest first.
    private var marks: [(history: String, offset: Int, at: Instant)] = []
    /// The target has all that the primary had then.
    private(set) var completeAt: Instant?

    init(slots: [ClosedRange<Int>], make: @escaping @Sendable (CopierPanel) -> Copier) throws {
        let panel = CopierPanel()
        (self.slots, self.panel) = (slots, panel)
        job = try Job(name: "import") { make(panel).run() }
    }

    var status: CopierPanel.Status { panel.status.withLock { $0 } }

    func stop() {
        panel.mustStop.store(true, ordering: .relaxed)
        job.join()
    }

    func review(_ shard: Layout.Shard, at time: Instant, isEvicting: Bool) {
        marks.removeAll { $0.history != shard.history }
        if marks.count == Self.marksMax { marks.removeLast() }
        marks.append((shard.history, shard.number("master_repl_offset"), time))
        let status = status
        guard let position = status.position, position.history == shard.history,
            status.knowsOfEvictions || !isEvicting
        else {
            return completeAt = nil
        }
        let reached = marks.prefix { $0.offset <= position.offset }
        completeAt = reached.last?.at ?? completeAt
        marks.removeFirst(reached.count)
    }

    func lagSeconds(at time: Instant) -> Double {
        marks.first.map { Double(time.nanoseconds(since: $0.at)) / 1e9 } ?? 0
    }
}
