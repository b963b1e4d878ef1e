// swift-tools-version: 6.2
import PackageDescription

// Strict memory safety everywhere: each unsafe expression is spelled `unsafe` and carries its reason.
// `Lifetimes` lets a function return a view (`RawSpan`) that borrows from its argument.
let house: [SwiftSetting] = [
    .strictMemorySafety(),
    .enableExperimentalFeature("Lifetimes"),
    .enableUpcomingFeature("ExistentialAny"),
]

// The node's hot functions side by side, on a few pages of its code instead of all over it: docs/performance.md, "Design choices".
// Unsafe flags, since no setting names them. On the program alone: a package that depends on a library of ours is not concerned.
let orderedFunctions: LinkerSetting = .unsafeFlags(
    [
        "-use-ld=lld", "-Xlinker", "--no-warn-symbol-ordering",
        "-Xlinker", "--symbol-ordering-file=\(Context.packageDirectory)/Sources/coronet/functions.order",
    ], .when(configuration: .release))

let clientDependencies: [Target.Dependency] = [
    .product(name: "NIOCore", package: "swift-nio"), .product(name: "Logging", package: "swift-log"),
    .product(name: "CoreMetrics", package: "swift-metrics"),
]

let package = Package(
    name: "coronet",
    products: [
        .executable(name: "coronet", targets: ["coronet"]),
        // For perf/micro, a package of its own that measures the same modules.
        .library(name: "Engine", targets: ["Memory", "Wire", "Reactor", "Keyspace", "Commands"]),
        // For applications. They need none of the server's C libraries.
        .library(name: "CoronetClient", targets: ["CoronetClient"]),
        .library(name: "CoronetCache", targets: ["CoronetCache"]),
    ],
    traits: [
        .trait(
            name: "ClientTLS", description: "TLS in CoronetClient. Compiling BoringSSL takes some minutes.")
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
    ],
    targets: [
        // The C the house stands on.
        .target(
            name: "CShims", path: "CShims", exclude: ["curl", "lua", "microhttpd", "openssl"],
            linkerSettings: [.linkedLibrary("uring"), .linkedLibrary("numa"), .linkedLibrary("lzf")]),
        .systemLibrary(name: "COpenSSL", path: "CShims/openssl", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(
            name: "CMicroHTTP", path: "CShims/microhttpd", providers: [.apt(["libmicrohttpd-dev"])]),
        .target(
            name: "CLua", path: "CShims/lua",
            linkerSettings: [
                .linkedLibrary("lua5.1"), .linkedLibrary("lua5.1-cjson"), .linkedLibrary("lua5.1-bitop"),
                .linkedLibrary("crypto"),
            ]),

        // The engine, bottom to top. Arrows point down only.
        .target(name: "Memory", dependencies: ["CShims"], swiftSettings: house),
        .target(name: "Wire", swiftSettings: house),
        .target(
            name: "Reactor",
            dependencies: [
                "CShims", .product(name: "BasicContainers", package: "swift-collections"),
            ],
            swiftSettings: house),
        .target(name: "Keyspace", dependencies: ["Caching", "Memory"], swiftSettings: house),
        .target(
            name: "Durability", dependencies: ["CShims", "Keyspace", "Wire"],
            exclude: ["Recovery/Recovery.md"],
            swiftSettings: house),
        .target(name: "Memcached", dependencies: ["Wire"], swiftSettings: house),
        .target(
            name: "Commands", dependencies: ["Caching", "Durability", "Keyspace", "Memcached", "Wire"],
            swiftSettings: house),
        .target(
            name: "Configuration", dependencies: ["Access", "Commands", "Durability", "Keyspace", "Wire"],
            swiftSettings: house),
        .target(
            name: "Service",
            dependencies: [
                "CShims", "Configuration", "Reactor", .product(name: "Logging", package: "swift-log"),
            ], swiftSettings: house),
        .target(
            name: "Statistics",
            dependencies: [
                "Commands", "Reactor", .product(name: "BasicContainers", package: "swift-collections"),
            ], swiftSettings: house),
        .target(
            name: "PersistenceFiles",
            dependencies: [
                "Commands", "Configuration", "Durability", "Reactor", "Service", "Statistics", "Wire",
                .product(name: "Logging", package: "swift-log"),
            ], swiftSettings: house),
        .target(
            name: "Journal",
            dependencies: ["Wire", .product(name: "BasicContainers", package: "swift-collections")],
            swiftSettings: house),
        .target(name: "Replication", dependencies: ["Wire"], swiftSettings: house),
        .target(name: "Cluster", dependencies: ["Replication", "Wire"], swiftSettings: house),
        .target(
            name: "Regions", dependencies: ["Cluster", "Commands", "Keyspace", "Wire"], swiftSettings: house),
        .target(name: "PubSub", dependencies: ["Wire"], swiftSettings: house),
        .target(name: "Access", dependencies: ["COpenSSL", "Commands", "Wire"], swiftSettings: house),
        .target(name: "TLS", dependencies: ["COpenSSL", "Reactor", "Wire"], swiftSettings: house),
        .target(
            name: "Scripting", dependencies: ["CLua", "Commands", "Wire"], swiftSettings: house),
        .target(name: "Caching", dependencies: ["Wire"], swiftSettings: house),
        .target(
            name: "Monitoring",
            dependencies: ["CMicroHTTP", "Access", "ClusterAdmin", "Reactor", "Service", "Wire"],
            swiftSettings: house),
        .target(
            name: "Node",
            dependencies: [
                "Access", "TLS", "Scripting", "Caching", "Monitoring",
                "PubSub", "Regions",
                "Cluster",
                "Replication",
                "Journal",
                "Memcached",
                "Configuration", "PersistenceFiles", "Service", "Statistics",
                "Durability", "Commands", "Keyspace", "Wire", "Reactor", "CShims",
                .product(name: "Logging", package: "swift-log"),
                .product(name: "BasicContainers", package: "swift-collections"),
            ],
            swiftSettings: house),

        // What a machine needs to have.
        .target(
            name: "Doctor", dependencies: ["Configuration", "Service", "Node", "Reactor"],
            swiftSettings: house),

        // `coronet cluster`.
        .target(
            name: "ClusterAdmin",
            dependencies: ["TLS", "Etcd", "Topology", "Configuration", "Reactor", "Service", "Wire"],
            swiftSettings: house),

        // The topology outside the nodes, its copy in etcd, and `coronet proxy`.
        .target(name: "Topology", dependencies: ["Wire"], swiftSettings: house),
        .systemLibrary(name: "CCurl", path: "CShims/curl", providers: [.apt(["libcurl4-openssl-dev"])]),
        .target(name: "Etcd", dependencies: ["CCurl", "Topology"], swiftSettings: house),
        .target(
            name: "Proxy",
            dependencies: [
                "Access", "Caching", "Monitoring", "TLS",
                "CShims", "ClusterAdmin", "Commands", "Etcd", "Memcached", "Reactor", "Service", "Topology",
                "Wire",
                .product(name: "Logging", package: "swift-log"),
            ], swiftSettings: house),

        // The load generator.
        .target(
            name: "Bench",
            dependencies: [
                "TLS", "Wire", "Reactor",
                .product(name: "BasicContainers", package: "swift-collections"),
                .product(name: "Histogram", package: "hdrhistogram-swift"),
            ],
            swiftSettings: house),

        // The client libraries. They share no code with the server.
        .target(
            name: "CoronetClient",
            dependencies: clientDependencies + [
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl", condition: .when(traits: ["ClientTLS"])),
            ], swiftSettings: house),
        .target(
            name: "CoronetCache", dependencies: clientDependencies + ["CoronetClient"], swiftSettings: house),
        .testTarget(name: "CoronetClientTests", dependencies: ["CoronetClient"], swiftSettings: house),
        .testTarget(name: "CoronetCacheTests", dependencies: ["CoronetCache"], swiftSettings: house),
        .executableTarget(
            name: "client-checks", dependencies: ["CoronetClient", "CoronetCache"], path: "Tests/ClientChecks"
        ),

        // The programs.
        .executableTarget(
            name: "coronet",
            dependencies: [
                "Node", "Doctor", "Bench", "ClusterAdmin", "Configuration", "PersistenceFiles", "Service",
                "Etcd", "Proxy", "Monitoring", "TLS",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
                .product(name: "Logging", package: "swift-log"),
            ],
            exclude: ["functions.order"],
            swiftSettings: house,
            linkerSettings: [orderedFunctions]),
        .executableTarget(
            name: "floor", dependencies: ["Reactor", "Wire"], path: "perf/floor", swiftSettings: house),
        .target(name: "PerfSupport", path: "perf/support", swiftSettings: house),
        .executableTarget(
            name: "shard-bench", dependencies: ["Keyspace", "PerfSupport"], path: "perf/shard",
            swiftSettings: house),
        .executableTarget(
            name: "hitratio", dependencies: ["Keyspace", "PerfSupport"], path: "perf/hitratio",
            exclude: ["README.md", "run"],
            swiftSettings: house),
        .executableTarget(
            name: "many-cores", dependencies: ["Node", "PerfSupport", "Reactor", "Statistics", "Wire"],
            path: "perf/many-cores", exclude: ["README.md", "count"], swiftSettings: house),

        // Tests mirror Sources/ by name.
        .target(name: "TestSupport", dependencies: ["Keyspace"], path: "Tests/Support", swiftSettings: house),
        .testTarget(name: "MemoryTests", dependencies: ["Memory", "TestSupport"], swiftSettings: house),
        .testTarget(name: "ReplicationTests", dependencies: ["Replication"], swiftSettings: house),
        .testTarget(name: "PubSubTests", dependencies: ["PubSub"], swiftSettings: house),
        .testTarget(name: "MemcachedTests", dependencies: ["Memcached", "Wire"], swiftSettings: house),
        .testTarget(name: "WireTests", dependencies: ["Wire"], swiftSettings: house),
        .testTarget(name: "ReactorTests", dependencies: ["Reactor", "CShims"], swiftSettings: house),
        .testTarget(name: "KeyspaceTests", dependencies: ["Keyspace", "TestSupport"], swiftSettings: house),
        .testTarget(name: "CommandsTests", dependencies: ["Commands", "TestSupport"], swiftSettings: house),
        .testTarget(
            name: "DurabilityTests", dependencies: ["Durability", "Keyspace", "TestSupport", "Wire"],
            swiftSettings: house),
        .testTarget(
            name: "NodeTests",
            dependencies: [
                "Node", "Reactor", "Wire", "Keyspace", "Durability",
                .product(name: "BasicContainers", package: "swift-collections"),
            ],
            swiftSettings: house),
        .testTarget(
            name: "ClusterTests",
            dependencies: ["Cluster", "ClusterAdmin", "Reactor", "Replication", "Wire"],
            swiftSettings: house),
        .testTarget(name: "ConfigurationTests", dependencies: ["Configuration"], swiftSettings: house),
        .testTarget(
            name: "JournalTests", dependencies: ["Journal", "TestSupport", "Wire"], swiftSettings: house),
        .testTarget(name: "ServiceTests", dependencies: ["Service"], swiftSettings: house),
        .testTarget(name: "StatisticsTests", dependencies: ["Statistics"], swiftSettings: house),
        .testTarget(name: "PersistenceFilesTests", dependencies: ["PersistenceFiles"], swiftSettings: house),
        .testTarget(name: "DoctorTests", dependencies: ["Doctor", "Node"], swiftSettings: house),
        .testTarget(name: "BenchTests", dependencies: ["Bench", "Reactor", "Wire"], swiftSettings: house),
        .testTarget(
            name: "ClusterAdminTests", dependencies: ["ClusterAdmin", "Reactor", "TestSupport"],
            swiftSettings: house),
        .testTarget(name: "ProxyTests", dependencies: ["Proxy"], swiftSettings: house),
        .testTarget(name: "TopologyTests", dependencies: ["Topology"], swiftSettings: house),
        .testTarget(name: "AccessTests", dependencies: ["Access"], swiftSettings: house),
        .testTarget(name: "ScriptingTests", dependencies: ["Scripting"], swiftSettings: house),
        .testTarget(name: "CachingTests", dependencies: ["Caching"], swiftSettings: house),
        .testTarget(name: "MonitoringTests", dependencies: ["Monitoring"], swiftSettings: house),
        .testTarget(name: "RegionsTests", dependencies: ["Reactor", "Regions"], swiftSettings: house),
        .testTarget(name: "TidyTests", swiftSettings: house),
    ]
)
