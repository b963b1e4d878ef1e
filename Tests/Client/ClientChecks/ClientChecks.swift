// Scenarios for the client libraries. Tests/EndToEnd/clients/test_swift_*.py start the servers, run one scenario per process,
// and inject the faults that it asks for:   client-checks SCENARIO single|cluster|sentinel HOST:PORT...

import CoronetCache
import CoronetClient
import Foundation
import Synchronization

@main struct ClientChecks {
    static func main() async throws {
        let arguments = CommandLine.arguments
        guard arguments.count > 3,
            let scenario = [
                clientScenarios, cacheScenarios, commandScenarios, invalidationScenarios, faultScenarios,
            ]
            .lazy.compactMap({ $0[arguments[1]] }).first
        else { fail("usage: client-checks SCENARIO single|cluster|sentinel HOST:PORT...") }
        let endpoints = arguments[3...].compactMap { Endpoint(parsing: $0) }
        let deployment: Deployment =
            switch arguments[2] {
            case "cluster": .cluster(endpoints)
            case "sentinel": .sentinel(endpoints, name: "coronet")
            default: .single(endpoints[0])
            }
        try await scenario(Servers(deployment: deployment))
        say("passed")
    }
}

typealias Scenario = @Sendable (Servers) async throws -> Void

struct Servers {
    let deployment: Deployment

    /// A new client. Its timeout is long enough for a busy machine.
    func client(_ change: (inout ClientConfiguration) -> Void = { _ in }) -> CacheClient {
        var configuration = ClientConfiguration(timeout: .seconds(30))
        change(&configuration)
        return CacheClient(deployment, configuration: configuration)
    }

    /// A cache with a client of its own, as another process would have.
    func cache(_ change: (inout CachePolicy) -> Void = { _ in }) -> Cache<String> {
        var policy = CachePolicy(ttl: .seconds(600))
        policy.loadTimeout = .seconds(60)
        policy.earlyRefresh = 0
        change(&policy)
        return Cache(client(), name: "item", policy: policy, codec: .utf8)
    }
}

struct DatabaseDown: Error {}

final class Shared<Value: Sendable>: Sendable {
    private let storage: Mutex<Value>

    init(_ value: Value) { storage = Mutex(value) }

    var value: Value { storage.withLock { $0 } }

    @discardableResult
    func update(_ change: (inout Value) -> Void) -> Value {
        storage.withLock { value in
            change(&value)
            return value
        }
    }
}

func say(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }

/// Asks the test to do something, and returns its answer.
@discardableResult
func ask(_ request: String) async -> String {
    say(request)
    return await withCheckedContinuation { continuation in
        DispatchQueue.global().async {
            guard let answer = readLine() else { fail("the test has gone") }
            continuation.resume(returning: answer)
        }
    }
}

func fail(_ message: String, file: String = #fileID, line: Int = #line) -> Never {
    say("FAILED at \(file):\(line): \(message)")
    exit(1)
}

func check(_ condition: Bool, file: String = #fileID, line: Int = #line) {
    if !condition { fail("false", file: file, line: line) }
}

func check<Value: Equatable>(_ value: Value, is expected: Value, file: String = #fileID, line: Int = #line) {
    if value != expected { fail("\(value) is not \(expected)", file: file, line: line) }
}

/// The error that `body` must throw.
@discardableResult
func thrown<Failure: Error>(
    _ type: Failure.Type = ClientError.self, file: String = #fileID, line: Int = #line,
    _ body: () async throws -> some Any
) async -> Failure {
    do {
        fail("returned \(try await body())", file: file, line: line)
    } catch {
        guard let error = error as? Failure else { fail("threw \(error)", file: file, line: line) }
        return error
    }
}

func eventually(file: String = #fileID, line: Int = #line, _ condition: () async throws -> Bool) async throws
{
    let deadline = ContinuousClock.now + .seconds(60)
    while try await !condition() {
        guard .now < deadline else { fail("never became true", file: file, line: line) }
        try await Task.sleep(for: .milliseconds(5))
    }
}

@discardableResult
func concurrently<Output: Sendable>(_ count: Int, _ body: @escaping @Sendable (Int) async throws -> Output)
    async throws -> [Output]
{
    var outputs: [Output] = []
    for task in (0..<count).map({ index in Task { try await body(index) } }) {
        outputs.append(try await task.value)
    }
    return outputs
}
