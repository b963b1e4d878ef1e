/// What a core counts of everything together. INFO adds them up over all cores.
package struct CoreCounters: Sendable {
    package init() {}

    package var connectionsAccepted: UInt64 = 0
    package var connectionsRejected: UInt64 = 0
    package var commands: UInt64 = 0
    package var bytesReceived: UInt64 = 0
    package var bytesSent: UInt64 = 0
    package var receives: UInt64 = 0
    package var sends: UInt64 = 0
    package var errorReplies: UInt64 = 0
    package var protocolErrors: UInt64 = 0
    package var acceptsFailed: UInt64 = 0
    package var wakeUps: UInt64 = 0
    package var wakesSent: UInt64 = 0
    package var queryBufferLimitDisconnections: UInt64 = 0
    package var outputLimitDisconnections: UInt64 = 0
    /// Clients closed because of `maxmemory-clients`.
    package var clientsEvicted: UInt64 = 0
    /// Large requests and replies that have waited for room, and clients that were closed because they held it and did nothing.
    package var bufferWaits: UInt64 = 0
    package var stallDisconnections: UInt64 = 0
    /// How often the core has begun to accept connections slowly.
    package var overloads: UInt64 = 0
    /// Requests sent to other cores.
    package var hops: UInt64 = 0
    /// Requests executed for other cores, and the batches that they came in.
    package var hopsServed: UInt64 = 0
    package var hopBatchesServed: UInt64 = 0
    /// Messages of any kind sent to other cores. A batch of requests is one.
    package var messagesSent: UInt64 = 0
    package var multiShardCalls: UInt64 = 0
    /// Turns in which the core ran scripts on the shards of others.
    package var handOvers: UInt64 = 0
    package var connectionsMigrated: UInt64 = 0
    package var requestsDelayedByCalls: UInt64 = 0
    /// The most cycles of the processor's clock between a core's hearing of news and its next question for more. What the kernel does
    /// within that question, before it waits, is not in it.
    package var longestTurnCycles: UInt64 = 0
    package var turns: UInt64 = 0
    package var turnCycles: UInt64 = 0
    /// Processor cycles spent on removing keys that nobody asked for.
    package var expireCycles: UInt64 = 0
    /// Processor cycles spent on evicting keys.
    package var evictionCycles: UInt64 = 0

    @inline(__always)
    package mutating func noteTurn(cycles: UInt64) {
        longestTurnCycles = max(longestTurnCycles, cycles)
        (turns, turnCycles) = (turns &+ 1, turnCycles &+ cycles)
    }
}
