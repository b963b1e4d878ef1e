import Wire

extension CommandID {
    /// Whether a request may change how the node treats other clients: its role, pause, settings, users, slots or scripts.
    /// Every administrative command counts unless it is listed here, so a new one is safe by default.
    package func changesNode(_ arguments: borrowing Arguments) -> Bool {
        guard isContainer else { return CommandTable.spec(of: self).flags.contains(.admin) }
        guard let subcommand = CommandTable.namedSubcommand(of: self, arguments) else { return false }
        switch subcommand {
        case .scriptFlush, .functionDelete, .functionFlush, .functionLoad, .functionRestore: return true
        case .configGet, .configRewrite, .clientList, .clientNoEvict, .aclDryRun, .aclGetUser, .aclList,
            .aclLog, .aclSave, .aclUsers, .clusterReplicas, .clusterSlaves, .clusterCountFailureReports,
            .clusterGetSlotMigrations, .clusterFlushSlot:
            return false
        default:
            return CommandTable.spec(of: subcommand).flags.contains(.admin)
                && ![.latency, .slowlog, .commandlog, .hotkeys, .module].contains(self)
        }
    }
}
