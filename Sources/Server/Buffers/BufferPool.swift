import BasicContainers
import Bounds
import Wire

/// Buffers of one core, for replies and large requests, between two uses. Lives on one core.
///
/// Last in, first out, so that a few warm buffers do most of the work and the bottom of the pool shows what was needed
/// only in busier times: what has rested there for a whole tick goes, down to a floor that costs nothing to keep,
/// and so does what is far larger than anything that was said in it.
///
/// Large buffers are kept too, within a budget. Given back to the allocator they would go back to the kernel, and a
/// reply of 64 KiB then costs more in page faults (17 of them) than in everything else.
@usableFromInline
package struct BufferPool: ~Copyable {
    /// Buffers above this size are freed.
    @inlinable package static var capacityMax: Int { Bound.varied(4 << 20, atLeast: 128) }
    /// Bytes kept at most, of a node without a limit.
    package static var bytesMax: Int { Bound.varied(16 << 20, atLeast: 1024) }
    /// Bytes that are never trimmed.
    package static var bytesNeverTrimmed: Int { Bound.varied(512 << 10, atLeast: 1) }
    /// Buffers up to this size are never too large.
    package static var capacityAlwaysWorth: Int { Bound.varied(64 << 10, atLeast: 64) }
    /// Buffers kept at most.
    @inlinable package static var countMax: Int { Bound.varied(1024, atLeast: 1) }

    @usableFromInline var buffers = UniqueArray<ByteBuffer>()
    /// Bytes of all buffers here.
    @usableFromInline package internal(set) var bytes = 0
    /// The fewest buffers that lay here since the last trimming: so many were not needed.
    @usableFromInline var restedCount = 0
    /// The most bytes that one has come back with since then.
    @usableFromInline var usedMax = 0

    package init() {}

    package var count: Int { buffers.count }

    /// A buffer, empty but with room; nil if there is none here.
    @inlinable @inline(__always)
    package mutating func lend() -> ByteBuffer? {
        if buffers.isEmpty { return nil }
        let buffer = buffers.removeLast()
        bytes &-= buffer.capacity
        restedCount = min(restedCount, buffers.count)
        return buffer
    }

    /// A buffer with room for so many bytes, if one of the most recent has it.
    package mutating func lend(holding byteCount: Int) -> ByteBuffer? {
        for index in buffers.indices.suffix(32).reversed() where buffers[index].capacity >= byteCount {
            buffers.swapAt(index, buffers.count - 1)
            return lend()
        }
        return nil
    }

    /// Keeps a buffer for reuse, as long as there are no more than `bytesMax` of all, or frees it.
    @inlinable @inline(__always)
    package mutating func takeBack(_ buffer: consuming ByteBuffer, bytesMax: Int) {
        let capacity = buffer.capacity
        usedMax = max(usedMax, buffer.count)
        guard capacity <= Self.capacityMax, bytes &+ capacity <= bytesMax, buffers.count < Self.countMax
        else { return }
        buffer.removeAll(keepingCapacity: true)
        bytes &+= capacity
        buffers.append(buffer)
    }

    /// Frees buffers until there are no more than so many bytes.
    package mutating func limit(to bytesMax: Int) {
        while bytes > bytesMax, let buffer = buffers.popLast() { bytes -= buffer.capacity }
        restedCount = min(restedCount, buffers.count)
    }

    /// Frees what nobody has needed since the last call. Called once a tick.
    package mutating func trim() {
        defer { (restedCount, usedMax) = (buffers.count, 0) }
        guard bytes > Self.bytesNeverTrimmed else { return }
        let capacityWorth = max(Self.capacityAlwaysWorth, 2 * usedMax)
        var busy = UniqueArray<ByteBuffer>()
        while buffers.count > restedCount, let buffer = buffers.popLast() {
            if buffer.capacity > capacityWorth { bytes -= buffer.capacity } else { busy.append(buffer) }
        }
        while bytes > Self.bytesNeverTrimmed, let buffer = buffers.popLast() { bytes -= buffer.capacity }
        while let buffer = busy.popLast() { buffers.append(buffer) }
    }
}
