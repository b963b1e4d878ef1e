import Wire

/// The sections of INFO, in the order in which they appear: Redis's, then ours, because tools take the first match.
package enum InfoSection: CaseIterable, Sendable {
    case server, clients, memory, persistence, stats, replication, cpu, modules, commandstats, errorstats,
        latencystats, cluster, keyspace, coronet, compression, cores, keygroups, regions, health, requests

    /// What its first line says.
    var title: String {
        switch self {
        case .server: "Server"
        case .clients: "Clients"
        case .memory: "Memory"
        case .persistence: "Persistence"
        case .stats: "Stats"
        case .replication: "Replication"
        case .cpu: "CPU"
        case .modules: "Modules"
        case .commandstats: "Commandstats"
        case .errorstats: "Errorstats"
        case .latencystats: "Latencystats"
        case .cluster: "Cluster"
        case .keyspace: "Keyspace"
        case .coronet: "Coronet"
        case .compression: "Compression"
        case .cores: "Cores"
        case .keygroups: "Keygroups"
        case .regions: "Regions"
        case .health: "Health"
        case .requests: "Requests"
        }
    }

    /// Shown by INFO without names.
    var isDefault: Bool {
        switch self {
        case .commandstats, .latencystats, .cores, .keygroups, .health, .requests: false
        default: true
        }
    }

    /// What has to be gathered for it.
    package var needs: ReportNeeds {
        switch self {
        case .server, .modules, .cluster, .regions: []
        case .replication: .firstCore
        case .clients, .memory, .persistence, .stats, .cpu, .errorstats, .keyspace, .coronet, .compression,
            .cores:
            .allCores
        case .commandstats: [.allCores, .commands]
        case .latencystats, .requests: [.allCores, .latencies]
        case .keygroups, .health: [.allCores, .keyGroups]
        }
    }

    private static let defaults = allCases.filter(\.isDefault)
    private static let byName = Dictionary(uniqueKeysWithValues: allCases.map { ($0.title.lowercased(), $0) })

    /// INFO [section ...]
    package static func chosen(by arguments: Arguments) -> [InfoSection] {
        chosen(by: arguments.texts(from: 1))
    }

    /// The sections that the words after INFO ask for. `all` and `everything` are the same here: the difference is the
    /// sections of modules, and there are no modules.
    static func chosen(by words: [String]) -> [InfoSection] {
        if words.isEmpty { return defaults }
        if words.count == 1, let section = byName[words[0].lowercased()] { return [section] }
        var chosen: Set<InfoSection> = []
        for word in words.map({ $0.lowercased() }) {
            switch word {
            case "default": chosen.formUnion(defaults)
            case "all", "everything": chosen.formUnion(allCases)
            case "module_list": chosen.insert(.modules)
            default:
                if let section = byName[word] {
                    chosen.insert(section)
                }
            }
        }
        return allCases.filter(chosen.contains)
    }
}

/// Which cores a report asks, and which of the large parts of their answers it needs.
package struct ReportNeeds: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    package static let firstCore = Self(rawValue: 1)
    package static let allCores = Self(rawValue: 3)
    /// A row for each command.
    package static let commands = Self(rawValue: 4)
    package static let latencies = Self(rawValue: 8)
    package static let keyGroups = Self(rawValue: 16)
    package static let everything = Self(rawValue: 31)
}
