// swift-tools-version: 6.2
import PackageDescription

// A package of its own: it uses the client libraries as an application does, and only it needs libpq.
let libraries: [Target.Dependency] = [
    .product(name: "CoronetClient", package: "coronet"), .product(name: "CoronetCache", package: "coronet"),
]

let package = Package(
    name: "shop",
    dependencies: [.package(name: "coronet", path: "../..")],
    targets: [
        .systemLibrary(name: "CLibPQ", providers: [.apt(["libpq-dev"])]),
        .executableTarget(name: "shop", dependencies: libraries + ["CLibPQ"]),
    ]
)
