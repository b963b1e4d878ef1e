import BasicContainers
import Bounds
import Wire

/// The buffers in which large requests arrive, between two uses. Lives on one core.
///
/// Many connections may each be in the middle of one. In the C library's heap their buffers would leave gaps that are resident and
/// that nothing counts, so these are mapped. They are kept while they are in demand, since new pages cost more than the request.
package struct RequestBuffers: ~Copyable {
    /// The sizes of the requests that it serves. The C library maps a larger one's buffer by itself.
    package static var sizes: Range<Int> {
        Bound.varied(128 << 10, atLeast: ByteBuffer.markableMin)..<ByteBuffer.mappedMin
    }
    /// Room behind a request, for the beginning of the next.
    private static var spareBytes: Int { Bound.varied(32 << 10, atLeast: 1) }
    private static var countMax: Int { Bound.varied(1024, atLeast: 1) }
    /// Tells its buffers from others. One that grows in another way loses that.
    private static var mark: UInt { .max }

    /// The longest unused first.
    private var buffers = UniqueArray<ByteBuffer>()
    private var bytes = 0
    /// The fewest buffers that lay here since the last trimming: so many were not needed.
    private var restedCount = 0

    /// Under a memory limit, a buffer that is lent gives up what its request does not need.
    package var isScarce = false

    package init() {}

    package static func owns(_ buffer: borrowing ByteBuffer) -> Bool { buffer.mark == mark }

    /// Gives a buffer room for the next bytes of a request. New memory is taken only as the bytes come.
    /// - Parameters:
    ///   - total: what the buffer holds once the request is complete; one of `sizes`.
    ///   - mayWait: the rest may not be received for long, so it gets no unused buffer, all of which would be resident.
    package mutating func prepare(
        _ buffer: inout ByteBuffer, for incoming: Int, of total: Int, mayWait: Bool = false
    ) {
        let (needed, most) = (buffer.count + incoming, total + Self.spareBytes)
        guard buffer.capacity < most else { return }
        let hasWaited =
            buffer.capacity == Self.sizes.lowerBound
            && buffers.indices.contains { buffers[$0].capacity >= most }
        if !Self.owns(buffer) || hasWaited && !mayWait {
            var mapped =
                (mayWait ? nil : lend(for: most))
                ?? ByteBuffer(capacity: max(needed, Self.sizes.lowerBound), alignment: 16)
            mapped.append(buffer.bytes)
            buffer = mapped
        }
        if needed > buffer.capacity { buffer.resize(to: max(needed, min(most, 2 * buffer.capacity))) }
        buffer.setMark(Self.mark)
    }

    /// The nearest in size. None stays far too large: it could not travel to another core.
    private mutating func lend(for byteCount: Int) -> ByteBuffer? {
        var best: (index: Int, misfit: Int)?
        for index in buffers.indices {
            let misfit = abs(buffers[index].capacity - byteCount)
            if misfit <= best?.misfit ?? .max { best = (index, misfit) }
        }
        guard let best else { return nil }
        var buffer = buffers.remove(at: best.index)
        (bytes, restedCount) = (bytes - buffer.capacity, min(restedCount, buffers.count))
        if buffer.capacity > byteCount + (isScarce ? byteCount / 8 : 2 * byteCount) {
            buffer.resize(to: byteCount)
        }
        return buffer
    }

    /// Keeps a buffer that it `owns`, or frees it.
    package mutating func takeBack(_ buffer: consuming ByteBuffer, bytesMax: Int) {
        guard bytes + buffer.capacity <= bytesMax, buffers.count < Self.countMax else { return }
        buffer.removeAll(keepingCapacity: true)
        bytes += buffer.capacity
        buffers.append(buffer)
    }

    /// Frees what nobody has needed since the last call. Called once a tick.
    package mutating func trim() {
        for _ in 0..<restedCount { bytes -= buffers.remove(at: 0).capacity }
        restedCount = buffers.count
    }
}

extension QueryBuffer {
    /// See `RequestBuffers.prepare`. False if the request is not of a size for that.
    package mutating func prepare(
        for incoming: Int, missing: Int, mayWait: Bool = false, from pool: inout RequestBuffers
    ) -> Bool {
        guard RequestBuffers.sizes.contains(buffer.count + missing) else { return false }
        pool.prepare(&buffer, for: incoming, of: buffer.count + missing, mayWait: mayWait)
        return true
    }
}
