/// Every subcommand, container by container. The raw value indexes `CommandTable.subcommandSpecs`.
package enum SubcommandID: UInt16, CaseIterable, BitwiseCopyable, Sendable {
    case objectEncoding, objectFreq, objectIdleTime, objectRefCount, objectHelp
    case clientID, clientInfo, clientList, clientSetName, clientGetName, clientSetInfo, clientKill,
        clientPause, clientUnpause, clientReply, clientNoEvict, clientNoTouch, clientGetRedir,
        clientTrackingInfo, clientHelp
    case commandCount, commandList, commandInfo, commandDocs, commandGetKeys, commandGetKeysAndFlags,
        commandHelp
    case configGet, configSet, configResetStat, configRewrite, configHelp
    case memoryUsage, memoryStats, memoryDoctor, memoryPurge, memoryHelp
    case latencyLatest, latencyHistory, latencyReset, latencyHistogram, latencyGraph, latencyDoctor,
        latencyHelp
    case slowlogGet, slowlogLen, slowlogReset, slowlogHelp
    case clusterSlots, clusterShards, clusterNodes, clusterInfo, clusterKeySlot, clusterMyID, clusterHelp
    case functionFlush, functionHelp
    case clusterAddSlots, clusterAddSlotsRange, clusterDelSlots, clusterDelSlotsRange, clusterFlushSlots,
        clusterSetSlot, clusterCountKeysInSlot, clusterGetKeysInSlot, clusterMeet, clusterForget,
        clusterReplicate, clusterReplicas, clusterSlaves, clusterFailover, clusterReset, clusterBumpEpoch,
        clusterSetConfigEpoch, clusterSaveConfig, clusterCountFailureReports, clusterLinks
    case pubsubChannels, pubsubNumSub, pubsubNumPat, pubsubShardChannels, pubsubShardNumSub, pubsubHelp
    case clusterMigrateSlots, clusterGetSlotMigrations, clusterCancelSlotMigrations, clusterSyncSlots
    case clientTracking, clientCaching, clientUnblock
    case aclCat, aclDelUser, aclDryRun, aclGenPass, aclGetUser, aclList, aclLoad, aclLog, aclSave, aclSetUser,
        aclUsers, aclWhoAmI, aclHelp
    case scriptExists, scriptFlush, scriptKill, scriptLoad, scriptHelp, scriptShow
    case functionDelete, functionDump, functionKill, functionList, functionLoad, functionRestore,
        functionStats
    case xgroupCreate, xgroupCreateConsumer, xgroupDelConsumer, xgroupDestroy, xgroupSetID, xgroupHelp
    case regionHello, regionActivate, regionHelp
    case xinfoConsumers, xinfoGroups, xinfoStream, xinfoHelp
    case clientCapa, clientImportSource, clusterMyShardID, clusterSlotStats, clusterFlushSlot
    case commandlogGet, commandlogLen, commandlogReset, commandlogHelp, moduleList, moduleHelp
    case hotkeysCount, hotkeysStart, hotkeysStop, hotkeysGet, hotkeysReset, hotkeysHelp
    case memoryCurve, memorySample

    /// The command it belongs to.
    package var container: CommandID {
        switch self {
        case .objectEncoding, .objectFreq, .objectIdleTime, .objectRefCount, .objectHelp:
            .object
        case .clientID, .clientInfo, .clientList, .clientSetName, .clientGetName, .clientSetInfo,
            .clientKill, .clientPause, .clientUnpause, .clientReply, .clientNoEvict, .clientNoTouch,
            .clientGetRedir, .clientTrackingInfo, .clientHelp:
            .client
        case .commandCount, .commandList, .commandInfo, .commandDocs, .commandGetKeys,
            .commandGetKeysAndFlags, .commandHelp:
            .command
        case .configGet, .configSet, .configResetStat, .configRewrite, .configHelp:
            .config
        case .memoryUsage, .memoryStats, .memoryDoctor, .memoryPurge, .memoryHelp, .memoryCurve,
            .memorySample:
            .memory
        case .latencyLatest, .latencyHistory, .latencyReset, .latencyHistogram, .latencyGraph,
            .latencyDoctor, .latencyHelp:
            .latency
        case .slowlogGet, .slowlogLen, .slowlogReset, .slowlogHelp:
            .slowlog
        case .clusterSlots, .clusterShards, .clusterNodes, .clusterInfo, .clusterKeySlot, .clusterMyID,
            .clusterHelp, .clusterAddSlots, .clusterAddSlotsRange, .clusterDelSlots, .clusterDelSlotsRange,
            .clusterFlushSlots, .clusterSetSlot, .clusterCountKeysInSlot, .clusterGetKeysInSlot, .clusterMeet,
            .clusterForget, .clusterReplicate, .clusterReplicas, .clusterSlaves, .clusterFailover,
            .clusterReset, .clusterBumpEpoch, .clusterSetConfigEpoch, .clusterSaveConfig,
            .clusterCountFailureReports, .clusterLinks,
            .clusterMigrateSlots, .clusterGetSlotMigrations, .clusterCancelSlotMigrations, .clusterSyncSlots:
            .cluster
        case .functionFlush, .functionHelp:
            .function
        case .pubsubChannels, .pubsubNumSub, .pubsubNumPat, .pubsubShardChannels, .pubsubShardNumSub,
            .pubsubHelp:
            .pubsub
        case .clientTracking, .clientCaching, .clientUnblock: .client
        case .aclCat, .aclDelUser, .aclDryRun, .aclGenPass, .aclGetUser, .aclList, .aclLoad, .aclLog,
            .aclSave, .aclSetUser, .aclUsers, .aclWhoAmI, .aclHelp:
            .acl
        case .scriptExists, .scriptFlush, .scriptKill, .scriptLoad, .scriptHelp, .scriptShow: .script
        case .functionDelete, .functionDump, .functionKill, .functionList, .functionLoad, .functionRestore,
            .functionStats:
            .function
        case .xgroupCreate, .xgroupCreateConsumer, .xgroupDelConsumer, .xgroupDestroy, .xgroupSetID,
            .xgroupHelp:
            .xgroup
        case .regionHello, .regionActivate, .regionHelp: .region
        case .xinfoConsumers, .xinfoGroups, .xinfoStream, .xinfoHelp: .xinfo
        case .clientCapa, .clientImportSource: .client
        case .clusterMyShardID, .clusterSlotStats, .clusterFlushSlot: .cluster
        case .commandlogGet, .commandlogLen, .commandlogReset, .commandlogHelp: .commandlog
        case .moduleList, .moduleHelp: .module
        case .hotkeysCount, .hotkeysStart, .hotkeysStop, .hotkeysGet, .hotkeysReset, .hotkeysHelp: .hotkeys
        }
    }
}
