// The program of a separate package, which Tests/EndToEnd/clients/test_swift_package.py builds:   application PORT [CERTIFICATES]

import CoronetCache
import CoronetClient

#if canImport(NIOSSL)
    import NIOSSL
#endif

@main struct Application {
    static func main() async {
        let arguments = CommandLine.arguments
        var configuration = ClientConfiguration(timeout: .seconds(30))
        #if canImport(NIOSSL)
            if arguments.count > 2 {
                var tls = TLSConfiguration.makeClientConfiguration()
                tls.trustRoots = .file(arguments[2])
                configuration.tls = tls
                configuration.tlsServerName = arguments.dropFirst(3).first
            }
        #endif
        configuration.clientName = "application"
        let client = CacheClient(
            .single(Endpoint("127.0.0.1", port: Int(arguments[1]) ?? 0)), configuration: configuration)
        let cache = Cache<[Int]>(client, name: "primes", policy: CachePolicy(ttl: .seconds(600)))
        do {
            try await client.delete("primes:small")
            _ = try await cache.getOrFetch("small") { [2, 3, 5] }
            print(try await client.get("primes:small") ?? "missing")
        } catch {
            print(error)
        }
    }
}
