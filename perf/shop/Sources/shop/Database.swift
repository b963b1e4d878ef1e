import CLibPQ
import Foundation
import Synchronization

/// A pool of PostgreSQL connections, with a thread for each. A query that has waited a second for one fails.
final class Database: Sendable {
    struct Failure: Error {
        let message: String
    }

    private struct Query {
        let ids: [Int]
        let deadline = ContinuousClock.now + .seconds(1)
        let continuation: CheckedContinuation<[Int: Product], any Error>
    }

    private let queue = Mutex<[Query]>([])
    private let queued = DispatchSemaphore(value: 0)
    private let onQuery: @Sendable () -> Void

    init(address: String, connections: Int, onQuery: @escaping @Sendable () -> Void) throws {
        self.onQuery = onQuery
        for _ in 0..<connections {
            // Once checked, the connection is used only by the thread it is handed to.
            nonisolated(unsafe) let connection = PQconnectdb(address)
            guard PQstatus(connection) == CONNECTION_OK else {
                throw Failure(message: String(cString: PQerrorMessage(connection)))
            }
            Thread.detachNewThread { self.serve(connection) }
        }
    }

    func products(_ ids: [Int]) async throws -> [Int: Product] {
        try await withCheckedThrowingContinuation { continuation in
            queue.withLock { $0.append(Query(ids: ids, continuation: continuation)) }
            queued.signal()
        }
    }

    private func serve(_ connection: OpaquePointer?) {
        while true {
            queued.wait()
            let query = queue.withLock { $0.removeFirst() }
            query.continuation.resume(with: Result { try run(query, on: connection) })
        }
    }

    private func run(_ query: Query, on connection: OpaquePointer?) throws -> [Int: Product] {
        guard .now < query.deadline else { throw Failure(message: "no free connection") }
        onQuery()
        let result = PQexec(connection, "SELECT * FROM product_pages(ARRAY\(query.ids))")
        defer { PQclear(result) }
        guard PQresultStatus(result) == PGRES_TUPLES_OK else {
            throw Failure(message: String(cString: PQerrorMessage(connection)))
        }
        var products: [Int: Product] = [:]
        for row in 0..<PQntuples(result) {
            let fields = (0..<3).map { String(cString: PQgetvalue(result, row, $0)) }
            guard let id = Int(fields[0]), let cents = Int(fields[2]) else {
                throw Failure(message: "\(fields)")
            }
            products[id] = Product(id: id, name: fields[1], cents: cents)
        }
        return products
    }
}
