import Reactor
import Service
import Synchronization
import Etcd
import Wire

extension ProxyContext {
    /// The reply to INFO, which the metrics are made from too.
    /// - Parameter uncounted: The calling thread's commands that it has not added to `commandsProcessed` yet.
    func info(sections wanted: [String], map: SlotMap, uncounted: Int = 0, totals: ClusterTotals? = nil)
        -> String
    {
        let uptime = SystemClock.monotonic.nanoseconds(since: startedAt) / 1_000_000_000
        let time = Self.shows("cpu", among: wanted) ? ProcessReport.processTime : .init()
        let residentBytes = Self.shows("memory", among: wanted) ? ProcessReport.residentBytes : 0
        let scripts = scripts.size
        let sections: KeyValuePairs<String, [String]> = [
            "Server": [
                "redis_version:\(Router.redisVersion)", "coronet_version:\(options.version)",
                "redis_mode:standalone",
                "process_id:\(ProcessReport.processID)", "tcp_port:\(options.port)",
                "server_time_usec:\(SystemClock.wallNanos / 1000)",
                "uptime_in_seconds:\(uptime)", "uptime_in_days:\(uptime / 86400)",
                "os:Linux", "arch_bits:\(Int.bitWidth)", "run_id:\(runID)",
            ],
            "Clients": [
                "connected_clients:\(clientCount.load(ordering: .relaxed))",
                "maxclients:\(options.clientsMax)",
            ],
            "Memory": [
                "used_memory_rss:\(residentBytes)",
                "mem_clients_normal:\(clientBufferBytes.load(ordering: .relaxed))",
            ],
            "Persistence": ["loading:0"],
            "Stats": [
                "total_connections_received:\(connectionsReceived.load(ordering: .relaxed))",
                "total_commands_processed:\(commandsProcessed.load(ordering: .relaxed) + uncounted)",
                "evicted_clients:\(evictedClients.load(ordering: .relaxed))",
            ],
            "Replication": ["role:master", "connected_slaves:0"],
            "CPU": ["used_cpu_sys:\(Self.seconds(time.system))", "used_cpu_user:\(Self.seconds(time.user))"],
            "Cluster": ["cluster_enabled:0"],
            "Proxy": [
                "proxy_epoch:\(map.topology.epoch)", "proxy_primaries:\(map.primaries.count)",
                "proxy_redirects:\(redirects.load(ordering: .relaxed))",
                "proxy_held_requests:\(heldRequests.load(ordering: .relaxed))",
                "proxy_waiting_reads:\(waitingReads.load(ordering: .relaxed))",
                "proxy_hot_keys:\(hotKeyCount.load(ordering: .relaxed))",
                "proxy_hot_key_hits:\(hotKeyHits.load(ordering: .relaxed))",
                "proxy_slots_uncovered:\(Slot.count - map.coveredSlotCount)",
                "proxy_forced_misses:\(forcedMisses.load(ordering: .relaxed))",
                "proxy_replica_failures:\(replicaFailures.load(ordering: .relaxed))",
                "proxy_overloaded_threads:\(overloadedThreads.load(ordering: .relaxed))",
                "proxy_overloads:\(overloads.load(ordering: .relaxed))",
                "proxy_scripts:\(scripts.count)", "proxy_script_bytes:\(scripts.bytes)",
            ],
            "Keyspace": [],
        ]
        let combined = [
            "Memory": totals?.memory, "Stats": totals?.stats, "Keyspace": totals?.keyspace,
            "Proxy": totals.map { ["proxy_primaries_reporting:\($0.nodeCount)"] },
        ].compactMapValues { $0 }
        return sections.filter { Self.shows($0.key.lowercased(), among: wanted) }.map { name, lines in
            (["# \(name)"] + lines + combined[name, default: []] + [""]).joined(separator: "\r\n")
        }.joined(separator: "\r\n")
    }

    static func shows(_ section: String, among wanted: [String]) -> Bool {
        wanted.isEmpty || wanted.contains { [section, "all", "everything", "default"].contains($0) }
    }

    static func seconds(_ micros: Int64) -> String {
        "\(micros / 1_000_000).\(String(1_000_000 + micros % 1_000_000).dropFirst())"
    }
}
