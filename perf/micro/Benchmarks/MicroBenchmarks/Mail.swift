import Benchmark

/// Stands in for the node's envelope, of which `Inbox` uses only the link.
final class Envelope {
    var below: Envelope?

    var address: UInt { UInt(bitPattern: ObjectIdentifier(self)) }

    static func at(_ address: UInt) -> Envelope? {
        unsafe UnsafeRawPointer(bitPattern: address).map {
            unsafe Unmanaged<Envelope>.fromOpaque($0).takeUnretainedValue()
        }
    }
}

/// Both ends on one thread: the cost of the instructions, without the transfer of the cache line between two cores.
func inboxBenchmarks() {
    for count in [1, 8, 50] {
        Benchmark("inbox: \(count) a turn, pushed and taken") { benchmark in
            let inbox = Inbox()
            defer { inbox.deallocate() }
            let envelopes = (0..<count).map { _ in Envelope() }
            var oldest: Envelope?
            benchmark.startMeasurement()
            for _ in 0..<benchmark.scaledIterations.count / count {
                for envelope in envelopes { inbox.push(envelope) }
                if !inbox.isEmpty { oldest = inbox.takeAll() }
            }
            benchmark.stopMeasurement()
            precondition(oldest === envelopes[0], "the envelopes arrive in their order")
        }
    }
}
