import Admin
import Commands
import Configuration
import Hooks
import Logging
import Reactor
import Service

/// What all parts of a core need: its place in the node, its settings, time, mail and counters. It knows neither a connection nor the shard.
/// Lives on one core.
package struct CoreBase: ~Copyable {
    package let id: CoreID
    /// How many cores the node has.
    package let coreCount: Int
    /// What all cores share: read-only values, atomics, inboxes.
    package let node: NodeContext
    /// What this core shows the others.
    package let panel: CorePanel
    package let commands: CommandIndex
    /// So many neighbouring slots have the same core; nil outside cluster mode.
    package let stripeWidth: Int?
    /// The core's copy of the settings that the loop reads; replaced by CONFIG SET.
    package var tuning: CoreTuning
    package var statistics: CoreStatistics
    package var latency = LatencyMonitor()
    /// Read right after each turn's wait, and again whenever a millisecond has passed (`followTime`).
    package var clock = CoreClock()
    package var instant = Instant(nanoseconds: 0)
    var expiryPins: ExpiryPins
    package var background = BackgroundState()
    package var slice: TurnSlice
    var outbox: Outbox
    var office: PostOffice
    /// What keeps ordinary commands from running.
    package var conditions: Conditions = []
    /// The features that the loop runs and asks for deadlines.
    package var active = FeatureSet.all
    /// The node is stopping: connections go as soon as they are answered.
    package var isStopping = false
    private let inPlace = InPlace()

    init(id: CoreID, node: NodeContext, tuning: CoreTuning) {
        self.id = id
        self.node = node
        panel = node.panel(of: id)
        commands = CommandIndex(hiding: node.renames.hidden)
        coreCount = node.coreCount
        stripeWidth = node.cluster?.stripeWidth
        self.tuning = tuning
        slice = TurnSlice(length: tuning.sliceCycles)
        statistics = CoreStatistics()
        outbox = Outbox(id: id, coreCount: node.coreCount)
        office = PostOffice(id: id, grid: node.mail)
        expiryPins = ExpiryPins(inbox: node.mail.inboxes[id.index])
    }

    /// For lines that the operator reads.
    package var logger: Logger { node.sink.logger(core: id.index) }

    mutating func setCondition(_ condition: Conditions, isOn: Bool) {
        if isOn { conditions.formUnion(condition) } else { conditions.subtract(condition) }
    }

    /// Nil where nobody reads such lines: they are not even made then.
    func logger(at level: Settings.LogLevel) -> Logger? {
        node.sink.level == .debug || node.sink.level == level ? logger : nil
    }
}
