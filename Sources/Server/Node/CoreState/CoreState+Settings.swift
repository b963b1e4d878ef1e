extension CoreState {
    /// The core works with new settings from now on.
    package mutating func take(_ configured: CoreTuning) {
        let old = base.tuning
        let new = tunedForRole(configured)
        base.tuning = new
        updateReplicationConditions()
        applyAOFSettings()
        // Not a setting: DEBUG changed it.
        base.tuning.expiresActively = old.expiresActively
        clients.bufferPool.limit(to: new.pooledBytesMax)
        countClientBytes()
        resizeFlightBudget()
        followFlight()
        for index in Array(clients.flight.holders) { clients.countFlight(index) }
        for socket in blocking.waiters.keys where clients.isCurrent(socket) {
            clients.updateAccount(socket.index, base)
        }
        own.shard.setEvictionRules(new.eviction)
        own.shard.sharesNumbers = new.sharesNumbers
        own.shard.packingLimits = new.values.packing
        own.shard.idempotenceLimits = new.values.idempotence
        own.shard.eventClasses = new.keyEvents
        tuneCaching()
        own.applyKeyGroupSettings(mode, &base)
        own.applyMemorySettings(mode, &base)
        own.applyCompressionSettings(&base)
        links.setSource(host: new.replication.sourceHost)
        cluster.apply(new.cluster)
        applySnapshotSettings()
        base.tuning.noteworthyBytes = admin.noteworthyBytes(new.traffic)
        admin.trimSlowLog(to: new.slowLogEntriesMax)
        applyUsers(after: old.access.users)
    }
}
