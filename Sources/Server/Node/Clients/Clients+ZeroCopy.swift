import Hooks
import Wire

// Reply buffers that the kernel sends without copying them.
extension Clients {
    /// An empty buffer for a large reply. A new one has room to spare, so that it fits the next value of that size too.
    mutating func lendBuffer(holding byteCount: Int) -> ByteBuffer {
        bufferPool.lend(holding: byteCount) ?? ByteBuffer(capacity: byteCount + (4 << 10))
    }

    /// Prepares a zero-copy send of the connection's replies in flight. Returns false if they have to be copied.
    @inline(never)
    mutating func offerZeroCopy(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Bool {
        guard let zeroCopy, connections[index].flags.isDisjoint(with: [.tls, .unixSocket]) else {
            return false
        }
        reclaimZeroCopyBuffers(base)
        return zeroCopy.offer(&connections[index].inFlight)
    }

    /// Call before the connection's buffer in flight is reused or freed. Returns whether the buffer was taken.
    @inline(never) @discardableResult
    mutating func holdZeroCopyBuffer(_ index: ConnectionIndex) -> Bool {
        zeroCopy?.holdIfInUse(&connections[index].inFlight) ?? false
    }

    mutating func reclaimZeroCopyBuffers(_ base: borrowing CoreBase) {
        zeroCopy?.reclaim(into: &bufferPool, bytesMax: base.tuning.pooledBytesMax)
    }

    /// Call when the event loop has ended.
    mutating func abandonZeroCopyBuffers() {
        guard let zeroCopy else { return }
        for index in connections.indices { holdZeroCopyBuffer(index) }
        zeroCopy.keepUntilExit()
    }
}
