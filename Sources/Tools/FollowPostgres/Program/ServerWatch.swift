import Glibc
import Logging

/// Looks for two ways in which following would harm PostgreSQL. It has a thread of its own, since a server that is down takes
/// seconds to say so.
struct ServerWatch {
    private static let pauseSeconds: UInt32 = 10

    let context: FollowContext
    /// The servers whose slot has been reported.
    var reported: Set<String> = []

    mutating func run() {
        while true {
            sleep(Self.pauseSeconds)
            guard let (primary, all) = context.servers else { continue }
            // A smart shutdown tells its sessions nothing, and waits until they end.
            if PostgresConnection.refusesConnections(context.options.postgres, at: primary) {
                context.interrupt("PostgreSQL is shutting down")
            }
            let others: [(String, PostgresServer?)] =
                all.filter { $0 != primary }.map { (context.options.postgres, $0) }
                + context.options.standbys.map { ($0, nil) }
            var bytesMax: UInt64 = 0
            for (address, server) in others {
                // A server that is down writes no log, and is asked again.
                bytesMax = max(bytesMax, (try? abandonedBytes(address, server)) ?? 0)
            }
            context.update { $0.abandonedBytes = bytesMax }
        }
    }

    /// After a switchover the slot stays on the former primary. It is not dropped from here, because a failover manager may
    /// keep a slot of that name there on purpose.
    private mutating func abandonedBytes(_ address: String, _ server: PostgresServer?) throws -> UInt64 {
        let connection = try PostgresConnection(address, at: server, patienceSeconds: 5)
        let query = """
            SELECT greatest(pg_last_wal_replay_lsn() - restart_lsn, 0) AS bytes FROM pg_replication_slots s
            WHERE slot_name = $1 AND pg_is_in_recovery() AND database = current_database() AND NOT active
                AND restart_lsn IS NOT NULL AND to_jsonb(s) ->> 'synced' IS DISTINCT FROM 'true'
            """
        let (slot, name) = (context.options.slot, connection.server.description)
        guard let row = try connection.query(query, slot).first else {
            reported.remove(name)
            return 0
        }
        if reported.insert(name).inserted {
            context.log.warning(
                """
                the standby \(name) has a slot \(slot) that nobody follows, which fills its disk. Unless a failover manager \
                advances it, run there: SELECT pg_drop_replication_slot('\(slot)');
                """)
        }
        return row["bytes"].flatMap { UInt64($0) } ?? 0
    }
}
