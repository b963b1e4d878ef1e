import CommandSpecs
import Hooks
import Keyspace
import Reactor
import Wire

/// Where a request's first key is. It has two bytes, so that a `PendingRequest` has 32 and is passed in registers.
@usableFromInline @frozen
package struct KeyPlace {
    /// The slot, and above it whether there is one and whether the key is local.
    @usableFromInline let bits: UInt16

    /// Of a request without a key, or with one on a node of one core.
    @inlinable package init(isLocal: Bool) { bits = isLocal ? 0x8000 : 0 }

    @inlinable package init(_ slot: Slot, isLocal: Bool) {
        bits = slot.rawValue | (isLocal ? 0xC000 : 0x4000)
    }

    @inlinable package var slot: Slot? { bits & 0x4000 == 0 ? nil : Slot(bits & 0x3FFF) }

    /// The key is this core's, so its entry is worth prefetching.
    @inlinable package var isLocal: Bool { bits & 0x8000 != 0 }
}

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
    @usableFromInline package var place: KeyPlace
    /// Of its first key, where it has one.
    @usableFromInline package var hash: KeyHash

    @inlinable package init(
        connection: ConnectionIndex, base: UInt32, length: UInt32, firstRange: UInt32, rangeCount: UInt32,
        command: CommandID?, place: KeyPlace = KeyPlace(isLocal: false), hash: KeyHash
    ) {
        self.place = place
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
    /// Where the bytes start that no batch has executed, nor a query buffer taken.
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
