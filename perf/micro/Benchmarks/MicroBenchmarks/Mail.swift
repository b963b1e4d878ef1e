import Benchmark

/// Stands in for the node's envelope, of which `Inbox` uses only the link.
final class Envelope {
    var below: UInt = 0
}

/// Both ends on one thread: the cost of the instructions, without the transfer of the cache line between two cores.
func inboxBenchmarks() {
    for count in [1, 8, 50] {
        Benchmark("inbox: \(count) a turn, pushed and taken") { benchmark in
            let inbox = Inbox()
            defer { inbox.deallocate() }
            var envelopes = (0..<count).map { _ in Envelope() }
            benchmark.startMeasurement()
            for _ in 0..<benchmark.scaledIterations.count / count {
                while let envelope = envelopes.popLast() { inbox.push(envelope) }
                if !inbox.isEmpty { inbox.takeAll(into: &envelopes) }
            }
            benchmark.stopMeasurement()
            precondition(envelopes.count == count, "every envelope arrives")
        }
    }
}
