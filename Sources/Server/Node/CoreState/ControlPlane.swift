import Admin
import Commands
import Hooks
import Reactor
import Replication

/// The only way from the request path up to NodeControl. A node gets the conforming type at its start.
package protocol ControlPlane: SendableMetatype {
    /// A command of administration, on the core of its connection.
    static func runCommand(
        _ index: ConnectionIndex, _ command: CommandID, _ call: borrowing Call, on state: inout CoreState
    ) -> Progress
    static func runSubcommand(
        _ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call, on state: inout CoreState
    ) -> Progress
    /// A turn's background work of a feature that is in use.
    static func runFeature(_ feature: Feature, on state: inout CoreState)
    /// When a feature has work without any event.
    static func featureDeadline(_ feature: Feature, on state: inout CoreState) -> Instant?
    /// Once a millisecond on the first core: a signal may have asked for a stop, or the metrics port for a report.
    static func answerOtherThreads(on state: inout CoreState)
    /// Once a second: snapshots, rewrites and delayed flushes.
    static func startDueJobs(on state: inout CoreState)
    /// This core's part of INFO.
    static func coreAnswer(needs: ReportNeeds, on state: inout CoreState) -> CoreAnswer

    // Carry out what a feature has answered to a call from the request path.
    static func performAOFActions(on state: inout CoreState)
    static func performSnapshotActions(on state: inout CoreState)
    static func serve(_ request: ReplicationRequest, on state: inout CoreState)
    static func performClusterActions(on state: inout CoreState)
}
