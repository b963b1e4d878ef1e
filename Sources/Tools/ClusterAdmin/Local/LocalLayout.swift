import Wire

/// The shape of a local cluster. It is stored with the cluster's files, so a restart needs only `--dir`.
struct LocalLayout: Equatable {
    static let nodesMax = 100
    static let busPortOffset: UInt16 = 10000

    var primaries = 3
    var replicas = 1
    var port = 7000
    /// False until the nodes have been joined. A start that was interrupted before that is completed by the next.
    var isCreated = false
    /// A restart must not open protected data by accident.
    var hasPassword = false

    var nodes: [NodeAddress] {
        (0..<primaries * (replicas + 1)).map { NodeAddress(host: "127.0.0.1", port: UInt16(port + $0)) }
    }

    var text: String {
        "primaries:\(primaries)\nreplicas:\(replicas)\nport:\(port)\ncreated:\(isCreated)\npassword:\(hasPassword)\n"
    }
}

extension LocalLayout {
    init?(parsing text: String) {
        let fields = NodeState.fields(of: text)
        guard let primaries = NodeState.count(fields["primaries"]),
            let replicas = NodeState.count(fields["replicas"]),
            let port = NodeState.count(fields["port"]), let isCreated = Bool(fields["created"] ?? ""),
            let hasPassword = Bool(fields["password"] ?? "")
        else { return nil }
        self.init(
            primaries: primaries, replicas: replicas, port: port, isCreated: isCreated,
            hasPassword: hasPassword)
    }

    /// Throws if the options are out of range or contradict the stored layout.
    init(_ options: LocalOptions, stored: LocalLayout?) throws {
        self = stored ?? LocalLayout()
        primaries = options.primaries ?? primaries
        replicas = options.replicas ?? replicas
        port = options.port ?? port
        if let stored, stored != self {
            let shape = "--primaries \(stored.primaries) --replicas \(stored.replicas) --port \(stored.port)"
            throw AdminError(
                "the directory holds a cluster with \(shape); leave these options out or use another --dir")
        }
        if hasPassword && options.password == nil {
            throw AdminError(
                "the cluster in this directory had a password; pass --password (an empty one removes it)")
        }
        hasPassword = options.effectivePassword != nil
        guard primaries >= 1 else { throw AdminError("--primaries must be at least 1") }
        guard replicas >= 0 else { throw AdminError("--replicas must be at least 0") }
        guard replicas < Self.nodesMax, primaries <= Self.nodesMax / (replicas + 1) else {
            throw AdminError("a local cluster has at most \(Self.nodesMax) nodes")
        }
        let highest = Int(UInt16.max - Self.busPortOffset) + 1 - primaries * (replicas + 1)
        guard (1...highest).contains(port) else {
            throw AdminError(
                "--port must be from 1 to \(highest): each node also uses its port + \(Self.busPortOffset)")
        }
    }
}
