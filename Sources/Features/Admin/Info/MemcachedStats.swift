import CommandSpecs
import Configuration
import Keyspace
import Memcached
import Service

/// The responses to `stats`.
package struct MemcachedStats {
    typealias Fields = [(name: String, value: any CustomStringConvertible)]

    let report: NodeReport
    let counts: [ItemCounts]
    let valueBytesMax: Int

    package init(_ report: NodeReport, valueBytesMax: Int) {
        (self.report, counts, self.valueBytesMax) = (report, report.cores.map(\.items), valueBytesMax)
    }

    package func text(of group: String) -> String {
        switch group {
        case "": lines(process + commands + storage + absent)
        case "settings": lines(settings)
        case "items": lines(keyCount == 0 ? [] : [("items:1:number", keyCount)])
        case "slabs":
            lines(
                (keyCount == 0 ? [] : slabClass) + [
                    ("active_slabs", min(1, keyCount)), ("total_malloced", report.sum(\.committedBytes)),
                ])
        case "reset": "RESET\r\n"
        default: "ERROR\r\n"
        }
    }

    private func lines(_ fields: Fields) -> String {
        fields.map { "STAT \($0.name) \($0.value)\r\n" }.joined() + "END\r\n"
    }

    private var process: Fields {
        [
            ("pid", report.facts.processID),
            ("uptime", report.uptimeSeconds),
            ("time", report.facts.nowMicros / 1_000_000),
            ("version", MemcachedProtocol.version),
            ("pointer_size", Int.bitWidth),
            ("rusage_user", seconds(report.facts.processTime.user)),
            ("rusage_system", seconds(report.facts.processTime.system)),
            ("threads", report.cores.count),
            ("max_connections", report.settings.maxClients),
            ("curr_connections", report.sum(\.clients)),
            ("total_connections", report.sum(\.counters.connectionsAccepted)),
            ("rejected_connections", report.sum(\.counters.connectionsRejected)),
            ("connection_structures", report.sum(\.clients)),
            ("accepting_conns", report.sum(\.clients) < report.settings.maxClients ? 1 : 0),
            ("listen_disabled_num", report.sum(\.counters.acceptsFailed)),
            ("bytes_read", report.sum(\.counters.bytesReceived)),
            ("bytes_written", report.sum(\.counters.bytesSent)),
        ]
    }

    private var commands: Fields {
        let logins = report.commands[Int(StatIndex(CommandID.auth).rawValue)]
        var fields: Fields = [
            ("auth_cmds", logins.calls), ("auth_errors", logins.failed),
            ("store_too_large", sum(\.tooLarge)), ("store_no_memory", sum(\.outOfMemory)),
            ("cmd_get", total(\.gets)), ("cmd_set", total(\.stores)), ("cmd_touch", total(\.touches)),
            ("cmd_flush", report.commands[Int(StatIndex(CommandID.mcflush).rawValue)].calls),
            ("cas_badval", sum(\.conflicts)),
        ]
        let outcomes: [(String, KeyPath<ItemCounts, ItemCounts.Outcomes>)] = [
            ("get", \.gets), ("delete", \.deletes), ("incr", \.increments), ("decr", \.decrements),
            ("cas", \.compares), ("touch", \.touches),
        ]
        for (name, path) in outcomes {
            fields.append(("\(name)_hits", sum { $0[keyPath: path].hits }))
            fields.append(("\(name)_misses", sum { $0[keyPath: path].misses }))
        }
        return fields
    }

    /// Tools that list keys look for their slab classes first. All are in class 1.
    private var keyCount: Int { report.databases.first { $0.number == 0 }?.keys ?? 0 }

    /// Exporters take the counts of commands from the classes, and report a server without them as down.
    private var slabClass: Fields {
        let counters = commands.filter {
            $0.name.hasSuffix("_hits") || $0.name == "cmd_set" || $0.name == "cas_badval"
        }
        return [("1:used_chunks", keyCount)] + counters.map { ("1:\($0.name)", $0.value) }
    }

    private var storage: Fields {
        [
            ("limit_maxbytes", bytesMax), ("bytes", report.sum(\.usedBytes)), ("curr_items", keyCount),
            ("total_items", sum(\.stores.hits)), ("evictions", report.sum(\.evicted)),
            ("reclaimed", report.sum(\.expired)),
        ]
    }

    /// Counters of mechanisms that only memcached has. Exporters expect the names.
    private var absent: Fields {
        [
            "conn_yields", "time_in_listen_disabled_us", "get_flushed", "hash_is_expanding", "slabs_moved",
            "direct_reclaims", "lru_crawler_starts", "crawler_items_checked", "crawler_reclaimed",
            "moves_to_cold",
            "moves_to_warm", "moves_within_lru",
        ].map { ($0, 0) }
    }

    private var settings: Fields {
        let evictions = report.settings.maxMemoryPolicy == .noEviction ? "off" : "on"
        return [
            ("maxbytes", bytesMax), ("maxconns", report.settings.maxClients),
            ("tcpport", report.settings.memcachedPort), ("udpport", 0), ("evictions", evictions),
            ("num_threads", report.cores.count), ("cas_enabled", "yes"),
            ("tcp_backlog", report.settings.tcpBacklog),
            ("binding_protocol", "auto-negotiate"), ("auth_enabled_sasl", "yes"), ("lru_crawler", "no"),
            ("item_size_max", valueBytesMax),
        ]
    }

    /// Monitoring divides by this, so without `maxmemory` it is the machine's memory.
    private var bytesMax: UInt64 {
        report.settings.maxMemoryBytes > 0
            ? report.settings.maxMemoryBytes : UInt64(report.facts.machineBytes)
    }

    private func sum(_ counter: (ItemCounts) -> UInt64) -> UInt64 { counts.reduce(0) { $0 + counter($1) } }

    private func total(_ outcomes: (ItemCounts) -> ItemCounts.Outcomes) -> UInt64 {
        counts.reduce(0) { $0 + outcomes($1).hits + outcomes($1).misses }
    }

    private func seconds(_ micros: Int64) -> String {
        "\(micros / 1_000_000).\(String(1_000_000 + micros % 1_000_000).dropFirst())"
    }
}
