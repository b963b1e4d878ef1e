import CShims

// With receive bundles, one completion covers several buffers. It names the first; the others follow in the order in which the
// kernel was given them, and all but the last are full. Each buffer still becomes a `.received` event of its own.
extension IORing {
    /// If `completion` covers more than one buffer, reports the first and rewrites the completion to cover the rest. So a bundle
    /// can span several event batches. Returns whether it did that.
    @inline(never)
    mutating func splitBundle(_ completion: UnsafeMutablePointer<io_uring_cqe>, _ events: inout EventBatch)
        -> Bool
    {
        let (token, flags) = unsafe (completion.pointee.user_data, completion.pointee.flags)
        guard flags & IORING_CQE_F_BUFFER != 0 else { return false }
        let shift = UInt32(IORING_CQE_BUFFER_SHIFT)
        let (length, next) = buffers.bundlePart(BufferID(rawValue: UInt16(flags >> shift)))
        guard unsafe completion.pointee.res > length else { return false }
        unsafe completion.pointee.res -= length
        unsafe completion.pointee.flags = flags & (1 << shift - 1) | UInt32(next.rawValue) << shift
        counters.bundledBuffers &+= 1
        let generation = UInt32(truncatingIfNeeded: token >> 32) & 0xFF_FFFF
        received(UInt32(truncatingIfNeeded: token), generation, length, flags | IORING_CQE_F_MORE, &events)
        return true
    }
}
