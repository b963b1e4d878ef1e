import ClusterProtocol

// Has all cores delete the keys of slots that the node has lost. They begin once all have stopped admitting requests for the slots.
extension ClusterBus {
    func beginPurgeIfDue(_ actions: inout ClusterActions) {
        guard !toPurge.isEmpty, purging.isEmpty, !isPromoting else { return }
        // After a crash, nodes.conf must not claim slots whose keys are gone.
        guard savedVersion >= machine.durableVersion else { return }
        (purging, toPurge, coresPurging) = (toPurge, .empty, coreCount)
        actions.append(.broadcast(.preparePurge(roleChange: roleChanges)))
    }

    func notePurgePrepared(_ actions: inout ClusterActions) {
        coresPurging -= 1
        guard coresPurging == 0 else { return }
        coresPurging = coreCount
        actions.append(.broadcast(.purge(purging, roleChange: roleChanges)))
    }

    func notePurged() {
        coresPurging -= 1
        if coresPurging == 0 { purging = .empty }
    }

    /// A replica deletes only the keys that its primary deletes.
    func cancelPurge(_ actions: inout ClusterActions) {
        guard !purging.isEmpty else { return }
        (purging, hasEvents) = (.empty, true)
        actions.append(.broadcast(.cancelPurge))
    }
}
