import Keyspace
import Wire

@testable import MemoryBudget
@testable import Node

extension CoreState {
    /// What a core at rest must not hold.
    var leftOvers: [String] {
        var found: [String] = []
        func check(_ isFine: Bool, _ name: String) {
            if !isFine { found.append("core \(base.id.index) has \(name)") }
        }
        check(own.locks.isIdle, "locks")
        check(base.expiryPins.isEmpty, "a hold on its time")
        check(base.node.mail.inboxes[base.id.index].fencedCount == 0, "a count of fenced work that is not 0")
        check(base.node.mail.inboxes[base.id.index].wakingCount == 0, "a count of mail that is not 0")
        check(clients.heldMessages.isEmpty, "messages for replicas")

        check(ordering.waves.isEmpty, "a wave")
        check(own.shard.pinnedBytes == 0, "pinned values")
        check(clients.flight.holders.isEmpty && !clients.flight.hasWaiters, "connections in the budget")
        check(base.node.memory.flight.bytes == 0, "bytes in flight")
        check(lending.isHome && !lending.isHolding, "a shard on loan")
        check(exclusive.stage == .idle, "an exclusive step")
        check(scripting.suspended == nil, "a script")
        check(blocking.waiters.isEmpty && own.waiterQueues.queued.isEmpty, "blocked clients")
        check(control.questions.count + control.clients.count == 0, "control calls")
        check(clients.postponed.isEmpty && clients.resumeWhenAnswered.isEmpty, "clients that wait")
        check(base.node.multiWrites.areDone, "counted writes across cores")
        check(base.outbox.writeOrder.isEmpty, "a block that is not in the journal")
        check(
            own.blocks.held.isEmpty && own.blocks.steps.isEmpty && own.blocks.unservedCount == 0,
            "work that waits for a block")
        return found
    }

    var memorySummary: String {
        "core \(base.id.index) has \(own.shard.keyCount) keys, \(own.shard.evictableCount) of them evictable under \(base.tuning.eviction.policy), and counts "
            + "\(own.pressure(base).used) bytes under a limit of \(base.tuning.maxMemory)"
            + (own.memory.groups.isInUse
                ? "; its part of the group is \(own.shard.footprint(ofGroup: 1))" : "")
    }
}

extension Machine {
    /// The counts of memory that differ from a recount, between two turns.
    var wrongCounts: [String] {
        guard cpus.allSatisfy({ $0.core.state.lending.isHome }) else { return ["a shard is on loan"] }
        var found = cpus.flatMap { $0.core.state.own.shard.checkInvariants() }
        func check(_ name: String, _ counted: Int, lagging slack: Int = 0, _ part: (SimulatedCPU) -> Int) {
            let sum = cpus.reduce(0) { $0 + part($1) }
            if !(sum - slack...sum).contains(counted) {
                found.append("\(name) is \(counted) instead of \(sum)")
            }
        }
        let memory = cpus[0].core.state.own.memory
        check("used_memory", node.memory.usedBytes) {
            $0.core.state.own.shard.usedBytes + $0.core.state.own.memory.clientBytes
        }
        for evictor in [memory.whole] + memory.groups.evictors.compactMap({ $0 }) {
            let (shared, scope) = (evictor.shared, evictor.scope)
            check("the bytes that move", shared.movingBytes.load(ordering: .relaxed)) { _ in 0 }
            check("the debt of \(scope)", shared.owed) { shared.debt(of: $0.core.state.base.id) }
            guard cpus.count > 1, evictor.scale > 0 else { continue }
            check(
                "the total of \(scope)", shared.totals(besides: MemoryUse()).used,
                lagging: evictor.thresholds.unpublished
            ) {
                $0.core.state.own.shard.usedBytes(of: scope)
                    + (scope == .all ? $0.core.state.own.memory.clientBytes : 0)
            }
        }
        return found
    }
}

/// The fields of a reply to INFO.
struct InfoFields {
    private var fields: [(name: Substring, value: Substring)] = []

    init(_ reply: Reply?) {
        for line in (reply?.text ?? "").split(separator: "\r\n") {
            guard let colon = line.firstIndex(of: ":") else { continue }
            fields.append((line[..<colon], line[line.index(after: colon)...]))
        }
    }

    subscript(name: String) -> String? { fields.first { $0.name == name }.map { String($0.value) } }

    /// As in Redis, -1 in these says that there is no such time or offset.
    private static let mayBeUnset = ["_time_sec", "_offset", "_seconds", "_seconds_ago"]
    /// Differences to the memory of the process, which all simulated nodes share.
    private static let differences = [
        "_frag_bytes", "_rss_bytes", "rss_overhead_bytes", "mem_fragmentation_bytes",
    ]

    func judge() throws(Finding) {
        for (name, value) in fields where value.hasPrefix("-") && Double(value) != nil {
            if value == "-1", Self.mayBeUnset.contains(where: name.hasSuffix) { continue }
            guard Self.differences.contains(where: name.hasSuffix) else {
                throw Finding(.gauge, "\(name) is \(value)")
            }
        }
    }
}
