// swift-tools-version: 6.2
import PackageDescription

// Strict memory safety everywhere: each unsafe expression is spelled `unsafe` and carries its reason.
// `Lifetimes` lets a function return a view (`RawSpan`) that borrows from its argument.
let house: [SwiftSetting] = [
    .strictMemorySafety(),
    .enableExperimentalFeature("Lifetimes"),
    .enableUpcomingFeature("ExistentialAny"),
]

// The node's hot functions side by side, on a few pages of its code instead of all over it: perf/docs/design.md.
// Unsafe flags, since no setting names them. On the program alone: a package that depends on a library of ours is not concerned.
let orderedFunctions: LinkerSetting = .unsafeFlags(
    [
        "-use-ld=lld", "-Xlinker", "--no-warn-symbol-ordering",
        "-Xlinker",
        "--symbol-ordering-file=\(Context.packageDirectory)/Sources/Tools/coronet/functions.order",
    ], .when(configuration: .release))

let clientDependencies: [Target.Dependency] = [
    .product(name: "NIOCore", package: "swift-nio"), .product(name: "Logging", package: "swift-log"),
    .product(name: "CoreMetrics", package: "swift-metrics"),
    .product(
        name: "ServiceLifecycle", package: "swift-service-lifecycle",
        condition: .when(traits: ["ClientLifecycle"])),
]

/// A library that only the program needs.
func serverOnly(_ name: String, package: String) -> Target.Dependency {
    .product(name: name, package: package, condition: .when(traits: ["Server"]))
}

let containers = Target.Dependency.product(name: "BasicContainers", package: "swift-collections")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")

/// What features need that run no command on a shard. They compile beside Commands instead of after it.
let besideCommands: [Target.Dependency] = [
    "Bounds", "CShims", "Wire", "Reactor", "CacheTables", "Keyspace", "Durability", "CommandSpecs",
    "Memcached",
    "ReplicationProtocol", "ClusterProtocol", "Journal", "Hooks", "Links", "TLS", "Access", "Configuration",
    "Service", containers, logging,
]
/// What a feature may use: the layers below it, and so neither Node nor another feature.
let belowFeatures: [Target.Dependency] = besideCommands + ["Commands"]
let features: [Target.Dependency] = [
    "Admin", "Caching", "Cluster", "Compression", "KeyGroups", "MemoryBudget", "Migration", "Persistence",
    "Placement",
    "PubSub",
    "Regions",
    "Replication",
    "Scripting",
]

/// What a release build optimises a module for. The optimiser takes two thirds of the compiler's time.
enum Optimization {
    /// For code that runs for each request or write.
    case speed
    /// The same for Node, without two passes that take a third of the optimiser's time there and hardly change the code.
    case eventLoop
    /// For code that runs on a core or handles much data, but not for each request.
    case size
    /// For start-up and the operator's tools.
    case nothing

    var flags: [String] {
        switch self {
        case .speed: []
        case .eventLoop:
            [
                "-Xllvm", "-sil-disable-pass=release-hoisting", "-Xllvm",
                "-sil-disable-pass=late-release-hoisting",
            ]
        case .size: ["-Osize"]
        case .nothing: ["-Onone", "-assert-config", "Release"]
        }
    }

    /// Backtraces need only line tables. `CORONET_DEBUG_INFO=full` keeps types and variables, for a debugger.
    var settings: [SwiftSetting] {
        let isFull = Context.environment["CORONET_DEBUG_INFO"] == "full"
        let all = flags + (isFull ? [] : ["-Xfrontend", "-gline-tables-only"])
        return all.isEmpty ? [] : [.unsafeFlags(all, .when(configuration: .release))]
    }
}

/// The library in a folder such as `Engine/Wire` of Sources.
/// A module of a library product names no `Optimization`: SwiftPM may refuse unsafe flags in a dependency.
func module(
    _ folder: String, _ dependencies: [Target.Dependency] = [], for optimization: Optimization? = nil,
    exclude: [String] = []
) -> Target {
    .target(
        name: String(folder.drop { $0 != "/" }.dropFirst()), dependencies: dependencies,
        path: "Sources/\(folder)",
        exclude: exclude, swiftSettings: house + (optimization?.settings ?? []))
}

/// The tests of the module in a folder such as `Engine/Wire`. They lie in the same layer of Tests.
func tests(_ folder: String, also: [Target.Dependency] = ["SimulatedIO", "TestSupport"]) -> Target {
    let name = String(folder.drop { $0 != "/" }.dropFirst())
    return .testTarget(
        name: "\(name)Tests", dependencies: [.target(name: name)] + also, path: "Tests/\(folder)Tests",
        swiftSettings: house)
}

/// The simulation is a test target, or for `Tests/simulate` a program, which builds without the other tests.
let simulation: Target =
    Context.environment["CORONET_SIMULATOR"] == nil
    ? .testTarget(
        name: "SimulationTests", dependencies: ["NodeControl", "SimulatedIO"],
        path: "Tests/Server/SimulationTests",
        exclude: ["Simulate.swift"],
        swiftSettings: house)
    : .executableTarget(
        name: "simulate",
        dependencies: belowFeatures + features + ["Buffers", "Node", "NodeControl", "SimulatedIO"],
        path: "Tests/Server/SimulationTests",
        exclude: ["JudgeTests.swift", "PinnedSeedTests.swift", "SimulationTests.swift"], swiftSettings: house)

let package = Package(
    name: "coronet",
    products: [
        .executable(name: "coronet", targets: ["coronet"]),
        // For applications. They need none of the server's C libraries.
        .library(name: "CoronetClient", targets: ["CoronetClient"]),
        .library(name: "CoronetCache", targets: ["CoronetCache"]),
    ],
    traits: [
        .default(enabledTraits: ["Server"]),
        .trait(
            name: "Server",
            description: "The coronet program. Without it, an application fetches only what the client needs."
        ),
        .trait(
            name: "ClientTLS", description: "TLS in CoronetClient. Compiling BoringSSL takes some minutes."),
        .trait(
            name: "ClientLifecycle",
            description: "The client and its caches are swift-service-lifecycle services."),
        .trait(name: "ClientTracing", description: "swift-distributed-tracing spans for commands and loads."),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
    ],
    targets: [
        // The C the house stands on.
        .target(
            name: "CShims", path: "CShims", exclude: ["curl", "lua", "microhttpd", "openssl", "zstd"],
            linkerSettings: [
                .linkedLibrary("uring"), .linkedLibrary("lzf"),
                .linkedLibrary("xxhash"),
            ]),
        .systemLibrary(name: "COpenSSL", path: "CShims/openssl", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(
            name: "CMicroHTTP", path: "CShims/microhttpd", providers: [.apt(["libmicrohttpd-dev"])]),
        .systemLibrary(name: "CCurl", path: "CShims/curl", providers: [.apt(["libcurl4-openssl-dev"])]),
        .systemLibrary(name: "CZstd", path: "CShims/zstd", providers: [.apt(["libzstd-dev"])]),
        .target(
            name: "CLua", path: "CShims/lua",
            linkerSettings: [
                // Static, because string_table.c replaces a part of Lua.
                .linkedLibrary(":liblua5.1-cjson.a"), .linkedLibrary(":liblua5.1-bitop.a"),
                .linkedLibrary(":liblua5.1.a"), .linkedLibrary("m"), .linkedLibrary("crypto"),
            ]),

        // The layers, bottom to top. Arrows point down only.
        module("Engine/Bounds", for: .speed),
        module("Engine/Memory", ["CShims"], for: .speed),
        module("Engine/Wire", ["CShims"], for: .speed),
        module("Engine/Reactor", ["CShims", containers], for: .speed),
        module("Engine/SimulatedIO", ["Reactor"], for: .speed),
        module("Engine/CacheTables", ["Wire"], for: .speed),
        module("Engine/Keyspace", ["Bounds", "CacheTables", "Memory"], for: .speed),
        module(
            "Engine/Durability", ["CShims", "CacheTables", "Keyspace", "Wire"], for: .speed,
            exclude: ["Recovery/Recovery.md"]),
        module("Engine/Memcached", ["Wire"], for: .speed),
        module("Engine/CommandSpecs", ["CacheTables", "Wire"], for: .speed),
        module(
            "Engine/Commands",
            ["Bounds", "CacheTables", "CommandSpecs", "Durability", "Keyspace", "Memcached", "Wire"],
            for: .speed),

        // It needs no CommandSpecs. But SwiftPM would otherwise compile the protocols before the longest chain of modules, not beside it.
        module("Protocols/ReplicationProtocol", ["CommandSpecs", "Wire"], for: .speed),
        module("Protocols/ClusterProtocol", ["ReplicationProtocol", "Wire"], for: .speed),

        module("Platform/Journal", ["Bounds", "Wire"], for: .speed),
        module("Platform/TLS", ["COpenSSL", "Reactor", "Wire"], for: .speed),
        module("Platform/Access", ["COpenSSL", "CommandSpecs", "Wire"], for: .speed),
        module(
            "Platform/Configuration", ["Access", "CommandSpecs", "Durability", "Keyspace", "Wire"],
            for: .nothing),
        module(
            "Platform/Hooks",
            [
                "CLua", "CShims", "CacheTables", "ClusterProtocol", "CommandSpecs", "Durability", "Journal",
                "Keyspace", "Reactor", "Wire",
            ], for: .speed),
        module("Platform/Links", ["CShims", "ClusterProtocol", "Hooks", "Reactor", "Wire"], for: .speed),
        module(
            "Platform/Service",
            ["CShims", "CommandSpecs", "Configuration", "Keyspace", "Reactor", "TLS", containers, logging],
            for: .speed),

        module("Features/Admin", besideCommands, for: .size),
        module("Features/Caching", belowFeatures, for: .speed),
        module("Features/Cluster", belowFeatures, for: .speed),
        module(
            "Features/Compression", ["CZstd", "Configuration", "Hooks", "Keyspace", "Reactor", "Wire"],
            for: .speed),
        module("Features/KeyGroups", besideCommands, for: .speed),
        module("Features/MemoryBudget", besideCommands, for: .speed),
        module("Features/Migration", belowFeatures, for: .speed),
        module("Features/Persistence", belowFeatures, for: .speed),
        module("Features/Placement", ["Hooks", "Reactor"], for: .speed),
        module("Features/PubSub", besideCommands, for: .speed),
        module("Features/Regions", belowFeatures, for: .speed),
        module("Features/Replication", belowFeatures, for: .speed),
        module("Features/Scripting", belowFeatures + ["CLua"], for: .speed),

        module(
            "Server/Buffers", ["Bounds", "CommandSpecs", "Hooks", "Keyspace", "Reactor", "Wire", containers],
            for: .speed),
        module("Server/Node", belowFeatures + features + ["Buffers"], for: .eventLoop),
        module("Server/NodeControl", belowFeatures + features + ["Buffers", "Node"], for: .eventLoop),
        module(
            "Server/NodeProgram",
            belowFeatures + ["Admin", "Monitoring", "Node", "NodeControl", "Persistence"],
            for: .nothing),

        module("Tools/Etcd", ["CCurl", "Reactor", "Wire"], for: .nothing),
        module(
            "Tools/Backup",
            [
                "COpenSSL", "CommandSpecs", "Commands", "Durability", "Keyspace", "Reactor",
                "ReplicationProtocol", "Wire",
            ],
            for: .size),
        module(
            "Tools/ClusterAdmin",
            ["Backup", "Compression", "TLS", "Etcd", "Configuration", "Reactor", "Service", "Wire"],
            for: .nothing),
        module(
            "Tools/Monitoring",
            ["CMicroHTTP", "Configuration", "Reactor", "Service", "Wire"], for: .nothing),
        module(
            "Tools/FollowPostgres", ["ClusterAdmin", "Monitoring", "Reactor", "Service", "Wire", logging],
            for: .size),
        module(
            "Tools/Import",
            [
                "Admin", "Backup", "ClusterAdmin", "CommandSpecs", "Commands", "Configuration", "Durability",
                "Memcached",
                "Reactor",
                "ReplicationProtocol", "Service", "TLS", "Wire",
            ], for: .size),
        module("Tools/Doctor", ["Configuration", "Service", "Reactor"], for: .nothing),
        module(
            "Tools/Proxy",
            [
                "Access", "Admin", "CShims", "CacheTables", "ClusterAdmin", "CommandSpecs", "Commands",
                "Configuration",
                "Etcd",
                "Hooks", "Keyspace", "Links",
                "Memcached", "Monitoring",
                "Reactor", "Service", "TLS", "Wire", logging,
            ], for: .speed),
        module(
            "Tools/Bench",
            [
                "ClusterAdmin", "CommandSpecs", "Commands", "Configuration", "TLS", "Wire", "Reactor",
                containers,
                serverOnly("Histogram", package: "hdrhistogram-swift"),
            ], for: .speed),

        // The client libraries. They share no code with the server.
        module(
            "Client/CoronetClient",
            clientDependencies + [
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl", condition: .when(traits: ["ClientTLS"])),
                .product(
                    name: "Tracing", package: "swift-distributed-tracing",
                    condition: .when(traits: ["ClientTracing"])),
            ]),
        module("Client/CoronetCache", clientDependencies + ["CoronetClient"]),
        tests("Client/CoronetClient", also: []),
        tests("Client/CoronetCache", also: []),
        .executableTarget(
            name: "client-checks", dependencies: ["CoronetClient", "CoronetCache"],
            path: "Tests/Client/ClientChecks"
        ),

        // The programs.
        .executableTarget(
            name: "coronet",
            dependencies: [
                "NodeProgram", "Doctor", "Bench", "ClusterAdmin", "Configuration", "Persistence",
                "Service",
                "Etcd", "FollowPostgres", "Import", "Proxy", "Monitoring", "TLS", "Wire",
                serverOnly("ArgumentParser", package: "swift-argument-parser"),
                .product(name: "Logging", package: "swift-log"),
            ],
            path: "Sources/Tools/coronet", exclude: ["functions.order"],
            swiftSettings: house + Optimization.nothing.settings,
            linkerSettings: [orderedFunctions]),
        .executableTarget(
            name: "floor", dependencies: ["Reactor", "Wire"], path: "perf/floor", swiftSettings: house),
        .target(name: "PerfSupport", path: "perf/support", swiftSettings: house),
        .executableTarget(
            name: "shard-bench", dependencies: ["Keyspace", "PerfSupport"], path: "perf/shard",
            swiftSettings: house),
        .executableTarget(
            name: "hitratio", dependencies: ["Keyspace", "PerfSupport"], path: "perf/hitratio",
            exclude: ["README.md", "curve", "memcached", "run"],
            swiftSettings: house),
        .executableTarget(
            name: "many-cores",
            dependencies: [
                "Node", "NodeControl", "PerfSupport", "Reactor", "Service", "SimulatedIO", "Wire",
            ],
            path: "perf/many-cores", exclude: ["README.md", "count"], swiftSettings: house),

        // Tests mirror Sources/ by layer and name.
        .target(
            name: "TestSupport", dependencies: ["Keyspace"], path: "Tests/Engine/TestSupport",
            swiftSettings: house),
        tests("Engine/CacheTables"), tests("Engine/Commands"), tests("Engine/Durability"),
        tests("Engine/Keyspace"), tests("Engine/Memcached"), tests("Engine/Memory"),
        tests("Engine/Reactor", also: ["SimulatedIO"]),
        tests("Engine/Wire"),
        tests("Protocols/ClusterProtocol", also: ["TestSupport", "ClusterAdmin"]),
        tests("Protocols/ReplicationProtocol"),
        tests("Platform/Access"), tests("Platform/Configuration"), tests("Platform/Hooks"),
        tests("Platform/Journal"), tests("Platform/Links"), tests("Platform/Service"),
        tests("Features/Admin"), tests("Features/Caching"), tests("Features/Cluster"),
        tests("Features/Compression"), tests("Features/KeyGroups"), tests("Features/MemoryBudget"),
        tests("Features/Migration"), tests("Features/Persistence"), tests("Features/Placement"),
        tests("Features/PubSub"), tests("Features/Regions"), tests("Features/Replication"),
        tests("Features/Scripting"),
        tests("Server/Buffers"), tests("Server/NodeProgram"),
        tests("Server/Node", also: ["SimulatedIO", "TestSupport", "NodeControl"]),
        tests("Tools/Bench"), tests("Tools/ClusterAdmin"), tests("Tools/Doctor"), tests("Tools/Etcd"),
        tests("Tools/FollowPostgres"), tests("Tools/Monitoring"), tests("Tools/Proxy"),
        .testTarget(name: "TidyTests", swiftSettings: house), simulation,
    ]
)

// Only on request, so that nobody else fetches or builds the benchmark library.
if Context.environment["CORONET_MICRO"] != nil {
    // Without its traits: they put an allocator and a runtime of their own between us and what is measured.
    package.dependencies.append(
        .package(url: "https://github.com/ordo-one/benchmark", from: "1.38.1", traits: []))
    package.targets.append(
        .executableTarget(
            name: "MicroBenchmarks",
            dependencies: [
                "Commands", "Keyspace", "Wire", .product(name: "Benchmark", package: "benchmark"),
            ],
            path: "perf/micro/Benchmarks/MicroBenchmarks", swiftSettings: house,
            plugins: [.plugin(name: "BenchmarkPlugin", package: "benchmark")]))
}

// SwiftPM rebuilds a target only when a module that it names has changed. Tests also use the types of the modules below theirs, and
// would keep an old layout of those.
@MainActor func modules(below target: Target) -> [Target] {
    target.dependencies.compactMap { dependency in
        switch dependency {
        case .byNameItem(let name, _), .targetItem(let name, _): package.targets.first { $0.name == name }
        default: nil
        }
    }
}

for test in package.targets where test.isTest {
    var named = modules(below: test)
    var next = 0
    while next < named.count {
        for module in modules(below: named[next]) where !named.contains(where: { $0 === module }) {
            named.append(module)
            test.dependencies.append(.target(name: module.name))
        }
        next += 1
    }
}
