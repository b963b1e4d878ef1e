// Prints the spans of some calls. Tests/EndToEnd/clients/test_swift_package.py builds it beside the example:   spans PORT

import CoronetCache
import CoronetClient
import InMemoryTracing
import Tracing

@main struct Spans {
    static func main() async throws {
        let tracer = InMemoryTracer()
        var configuration = ClientConfiguration(timeout: .seconds(30))
        configuration.tracer = tracer
        let endpoint = Endpoint("127.0.0.1", port: Int(CommandLine.arguments[1]) ?? 0)
        let client = CacheClient(.single(endpoint), configuration: configuration)
        let cache = Cache<Int>(client, name: "price", policy: CachePolicy(ttl: .seconds(600)))
        try await tracer.withSpan("request") { _ in
            try await client.set("text", "a")
            _ = try? await client.llen("text")
            try await client.pipeline(.get("text"), .strlen("text"))
            _ = try await cache.getOrFetch("traced") { 1 }
        }
        let request = tracer.finishedSpans.last?.spanID
        for span in tracer.finishedSpans.dropLast() {
            print(
                span.operationName, span.parentSpanID == request ? "child" : "orphan",
                span.status == nil ? "ok" : "failed")
        }
    }
}
