import CommandSpecs
import Configuration
import Hooks
import Reactor
import Service

/// One core's slow log and copy of the settings. Lives on that core.
package struct Administration {
    package enum Message: Sendable {
        /// The file thread has finished a command. `error` is its reply if it failed.
        case fileDone(FileCommand, PendingReply, error: String?)
        /// ACL LOAD has replaced the node's users.
        case adoptUsers(PendingReply, origin: CoreID)
        case usersAdopted(PendingReply)
    }

    package enum Request: Equatable {
        /// Applies the node's users to this core's connections. `asker` changed them, and gets its reply before it is closed.
        case adoptUsers(asker: ClientID?)
        /// A command that has been counted as a call has failed.
        case countFailure(StatIndex, code: String)
    }

    package var actions = Actions<Message, Request>()
    /// The ring's counters, as of the start of the turn.
    package var ring = RingCounters()
    /// What the kernel grants the ring; nil in simulations.
    package var ringFeatures: RingFeatures?
    /// Changes from replica to primary; counted on the first core.
    package var promotions = 0
    package var reserve = ClientReserve()

    let core: CoreID
    let coreCount: Int
    let shared: SharedAdministration
    var slowLog = SlowLog()
    var largeLogs: [CommandLogKind: SlowLog] = [:]
    /// This core's part of the current or last HOTKEYS START.
    var profile: KeyProfile?
    var warned = WarnedCounts()
    /// Each ACL LOAD of this core's clients that some cores have yet to apply; at most one per client.
    var userLoads: [(reply: PendingReply, coresLeft: Int)] = []
    private var settingsCopy: SettingsCopy?

    package init(core: CoreID, coreCount: Int, shared: SharedAdministration) {
        (self.core, self.coreCount, self.shared) = (core, coreCount, shared)
    }

    /// The directives in force. Takes the node's lock only on the first call after a change.
    package mutating func currentSettings() -> SettingsCopy {
        if let settingsCopy, shared.settings.isCurrent(settingsCopy) { return settingsCopy }
        let copy = shared.settings.copy()
        settingsCopy = copy
        return copy
    }

    /// What a read-only replica outside cluster mode tells a client that has said CLIENT CAPA redirect; nil if the command runs here.
    /// - Parameter readsHere: the client has said READONLY.
    package mutating func redirection(of flags: CommandFlags, readsHere: Bool) -> String? {
        guard flags.contains(.write) || flags.contains(.readonly) && !readsHere else { return nil }
        let settings = currentSettings().parsed.replication
        return settings.primaryHost.isEmpty ? nil : "REDIRECT \(settings.primaryHost):\(settings.primaryPort)"
    }

    package mutating func receive(_ message: Message) {
        switch message {
        case .fileDone(let command, let pending, let error): finish(command, pending, error: error)
        case .adoptUsers(let pending, let origin):
            actions.request(.adoptUsers(asker: nil))
            actions.append(.send(.usersAdopted(pending), to: origin))
        case .usersAdopted(let pending): countAdoption(for: pending)
        }
    }
}
