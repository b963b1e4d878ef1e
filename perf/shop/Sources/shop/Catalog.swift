import CoronetCache
import CoronetClient
import Foundation

struct Product: Codable, Sendable {
    let id: Int
    let name: String
    let cents: Int
}

/// The three ways in which the shop can get the product for a page.
protocol Catalog: Sendable {
    func product(_ id: Int) async throws -> Product?
    func warmUp(_ ids: [Int]) async throws
}

struct UncachedCatalog: Catalog {
    let database: Database

    func product(_ id: Int) async throws -> Product? { try await database.products([id])[id] }

    func warmUp(_ ids: [Int]) {}
}

/// GET; on a miss or an error, query; SET.
struct CacheAsideCatalog: Catalog {
    let database: Database
    let client: CacheClient
    let ttl: Duration

    func product(_ id: Int) async throws -> Product? {
        let read = Command.get("product:\(id)", as: [UInt8].self).timeout(.milliseconds(100))
        if let json = try? await client.send(read) {
            return try JSONDecoder().decode(Product.self, from: Data(json))
        }
        guard let product = try await database.products([id])[id] else { return nil }
        _ = try? await client.send(write(product).timeout(.milliseconds(100)))
        return product
    }

    func warmUp(_ ids: [Int]) async throws {
        for product in try await database.products(ids).values { _ = try await client.send(write(product)) }
    }

    private func write(_ product: Product) throws -> Command<Bool> {
        .set("product:\(product.id)", [UInt8](try JSONEncoder().encode(product)), ttl: ttl)
    }
}

struct CoronetCatalog: Catalog {
    private let database: Database
    private let cache: Cache<Product>

    init(database: Database, client: CacheClient, ttl: Duration) {
        var policy = CachePolicy(ttl: ttl, staleWhileRevalidate: .seconds(60), hotKeys: .automatic())
        policy.jitter = 0.5
        self.database = database
        cache = Cache(client, name: "product", policy: policy)
    }

    func product(_ id: Int) async throws -> Product? {
        try await cache.getOrFetch(id) { try await database.products([id])[id] }
    }

    func warmUp(_ ids: [Int]) async throws {
        try await cache.warmUp(ids, batchSize: ids.count, fetch: database.products)
    }
}
