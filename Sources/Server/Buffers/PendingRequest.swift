import Commands
import Hooks
import Keyspace
import Reactor
import Wire

/// A parsed request that waits to be executed within this turn.
@usableFromInline
package struct PendingRequest {
    @usableFromInline package var connection: ConnectionIndex
    /// Where it starts in the bytes of its source.
    @usableFromInline package var base: UInt32
    @usableFromInline package var length: UInt32
    /// Its arguments among the batch's ranges.
    @usableFromInline package var firstRange: UInt32
    @usableFromInline package var rangeCount: UInt32
    /// nil when the name is unknown.
    @usableFromInline package var command: CommandID?
    /// Of its first key, on a node of several cores.
    @usableFromInline package var slot: Slot?
    /// That key is this core's, so its entry is worth prefetching.
    @usableFromInline package var isLocal = false
    /// Of its first key, where it has one.
    @usableFromInline package var hash: KeyHash

    @inlinable package init(
        connection: ConnectionIndex, base: UInt32, length: UInt32, firstRange: UInt32, rangeCount: UInt32,
        command: CommandID?, hash: KeyHash
    ) {
        (self.connection, self.base, self.length) = (connection, base, length)
        (self.firstRange, self.rangeCount, self.command, self.hash) = (firstRange, rangeCount, command, hash)
    }
}

/// A receive buffer whose requests stand in the batch.
@usableFromInline
package struct BatchSource {
    @usableFromInline package var buffer: BufferID
    /// Bytes received into it.
    @usableFromInline package var count: Int32
    @usableFromInline package var connection: ConnectionIndex
    /// Its requests in the batch.
    @usableFromInline package var firstRequest: UInt32
    @usableFromInline package var requestsEnd: UInt32
    /// Where the bytes start that no batch has executed, nor a carry taken.
    @usableFromInline package var parsedStart: Int32
    /// How far it has been parsed.
    @usableFromInline package var parsedEnd: Int32
    /// Fully parsed: goes back to the ring after execution.
    @usableFromInline package var isFinished: Bool

    @inlinable package init(_ event: Event, from start: Int, firstRequest: Int) {
        buffer = event.buffer
        count = event.count
        connection = event.socket.index
        self.firstRequest = UInt32(firstRequest)
        requestsEnd = UInt32(firstRequest)
        parsedStart = Int32(start)
        parsedEnd = parsedStart
        isFinished = false
    }
}
