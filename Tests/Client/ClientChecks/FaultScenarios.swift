import CoronetClient

let faultScenarios: [String: Scenario] = ["full-node": fullNode, "relay": relay]

/// A full node passes the handshake, and refuses the first command.
private func fullNode(_ servers: Servers) async throws {
    let impatient = servers.client { $0.timeout = .milliseconds(500) }
    for _ in 0..<3 {
        async let write = thrown { try await impatient.incr("n") }
        async let script = thrown { try await impatient.eval("return redis.call('INCR', 'n')", as: Int.self) }
        for error in await [write, script] {
            // A command that times out before the refusal has arrived is not known to have failed.
            check(error.code == .timeout || error.code == .unavailable && !error.mayHaveRun)
        }
    }
    impatient.close()
    let client = servers.client()
    async let counts = concurrently(20) { _ in try await client.incr("n") }
    await ask("make room")
    check(try await counts.sorted(), is: Array(1...20))
}

/// Runs each line `KEY NUMBER` of the test as an RPUSH, and says what became of it.
private func relay(_ servers: Servers) async throws {
    let client = servers.client {
        ($0.timeout, $0.topologyRefreshInterval) = (.milliseconds(1500), .milliseconds(500))
    }
    var outcome = "ready"
    while true {
        let words = await ask(outcome).split(separator: " ").map(String.init)
        guard words.count == 2 else { return }
        do throws(ClientError) {
            _ = try await client.rpush(words[0], [words[1]])
            outcome = "confirmed"
        } catch {
            outcome = "\(error.mayHaveRun ? "open" : "refused") \(error)"
        }
    }
}
