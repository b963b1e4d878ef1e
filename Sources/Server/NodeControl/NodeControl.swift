// NodeControl: administration, and the features' actions. It has no state: it extends `CoreState` on the core that calls it, and sees only
// what Node marks `package`. Node reaches it only through `ControlPlane`.
//
//   Commands/  INFO, CONFIG, CLIENT, ACL and the like
//   Features/  the commands and actions of the AOF, snapshots, replication, the cluster, migration and regions

import Admin
import Commands
import Hooks
import Node
import Reactor
import Replication

package enum StandardControlPlane: ControlPlane {
    package static func runCommand(
        _ index: ConnectionIndex, _ command: CommandID, _ call: borrowing Call, on state: inout CoreState
    ) -> Progress { state.runCommand(index, command, call) }

    package static func runSubcommand(
        _ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call, on state: inout CoreState
    ) -> Progress { state.runSubcommand(index, command, call) }

    package static func runFeature(_ feature: Feature, on state: inout CoreState) {
        state.runFeature(feature)
    }

    package static func featureDeadline(_ feature: Feature, on state: inout CoreState) -> Instant? {
        state.featureDeadline(feature)
    }

    package static func answerOtherThreads(on state: inout CoreState) { state.answerOtherThreads() }

    package static func startDueJobs(on state: inout CoreState) { state.startDueJobs() }

    package static func coreAnswer(needs: ReportNeeds, on state: inout CoreState) -> CoreAnswer {
        state.coreAnswer(needs: needs)
    }

    package static func performAOFActions(on state: inout CoreState) { state.performAOFActions() }

    package static func performSnapshotActions(on state: inout CoreState) { state.performSnapshotActions() }

    package static func serve(_ request: ReplicationRequest, on state: inout CoreState) {
        state.serve(request)
    }

    package static func performClusterActions(on state: inout CoreState) { state.performClusterActions() }
}
