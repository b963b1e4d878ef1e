import CacheTables
import Keyspace
import Wire

/// Turns the entries of a shard's snapshot into chunks of a file. Lives on one core.
///
///     entries ──take──▶ │ open chunk │ ──full──▶ │ ready chunks │ ──takeChunk──▶ the core writes them
///
/// What has been encoded and not written yet (`pendingBytes`) is all the memory that a snapshot needs. The walk stops
/// at `walkLimit` of it; what writes have to hand out before their time comes on top, and the core makes writers wait when
/// it becomes too much.
///
/// The walk's chunks are fixed: `fixedCount` of them, whose memory the core may register with its ring and which go round
/// while the encoder lives. What does not fit there (a long value, more than the walk's share) goes into others.
///
/// A huge value is streamed through them: it fills one chunk after the other, and all but its last one `continues`.
package final class SnapshotEncoder: SnapshotSink {
    private let options: SnapshotOptions
    private var compression = SnapshotCompression()
    private var current: SnapshotChunk?
    /// The collection that is taken whole, and the one that comes in slices.
    private var whole = SnapshotCollection()
    private var sliced = SnapshotCollection()
    private var isSlicing = false
    /// Once `sliced` is complete: the chunk that it is copied into, and how much has been.
    private var copying: (chunk: SnapshotChunk, count: Int)?
    /// While a huge value is streamed: how much of `sliced.bytes` is in chunks, and whether those are its last bytes.
    private var streaming: (count: Int, isEncoded: Bool)?
    private var ready: [SnapshotChunk] = []
    private var spare: [SnapshotChunk] = []
    private var spareFixed: [SnapshotChunk]
    /// The chunks whose memory stays where it is until the encoder goes. The first of them is filled first.
    package let fixedChunks: [SnapshotChunk]
    /// Bytes in chunks that are closed and have not been returned as written.
    private var closedBytes = 0

    /// Bytes in chunks that have not been returned as written.
    package var pendingBytes: Int { closedBytes + (current?.content.bytes.count ?? 0) }

    /// Those of them that writes may have caused. A large collection is the walk's own work, which it stops after.
    package var backlogBytes: Int { pendingBytes - slicedBytes }
    private var slicedBytes = 0

    /// A chunk is full from here on: large enough that the disk does not mind, small enough to be written soon.
    package static let chunkBytes = 512 << 10
    /// Chunks that do not grow, and what one holds: entries of up to 16 KiB never overflow it.
    package static let fixedCount = 12
    static let fixedRoom = chunkBytes + 16 << 10 + SnapshotContent.paddingMax
    /// Above this the walk waits for the disk.
    package static let walkLimit = (fixedCount - 1) * chunkBytes
    /// What an entry takes beyond its key and its value, at the most.
    private static let entryOverheadMax = 224
    /// Chunks that are not fixed which are kept for later: new memory costs the kernel more than a chunk's bytes cost us.
    private static let spareMax = 64

    /// The fixed chunks of an encoder to come. They cost the kernel half a millisecond.
    package static func makeFixedChunks() -> [SnapshotChunk] {
        (0..<fixedCount).map { _ in SnapshotChunk(room: fixedRoom, isFixed: true) }
    }

    /// An encoder without entries.
    /// - Parameter chunks: fixed chunks, new or of another one that is done; empty to make them.
    package init(_ options: SnapshotOptions, reusing chunks: [SnapshotChunk] = []) {
        self.options = options
        fixedChunks = chunks.isEmpty ? Self.makeFixedChunks() : chunks
        // Of a snapshot that has failed something may be left.
        for chunk in fixedChunks { chunk.reset() }
        spareFixed = fixedChunks.reversed()
    }

    /// Takes one entry of the walk.
    package func take(_ entry: borrowing SnapshotEntry) {
        precondition(streaming == nil, "no entry comes while a huge one is streamed")
        guard entry.kind == .string else { return take(collection: entry) }
        let bytes = entry.key.byteCount + entry.value.byteCount + entry.tags.bytes.count
        let chunk = chunk(with: bytes + Self.entryOverheadMax)
        let count = chunk.content.append(entry, options, &compression)
        // At once: the walk stops at its limit, and what is full must not wait for an entry that does not come.
        if count >= Self.chunkBytes { closeChunk() }
    }

    private func take(collection entry: borrowing SnapshotEntry) {
        whole.reset(compresses: options.compresses && !entry.isHurried)
        while !whole.encode(entry, options, atMost: .max) {}
        append(whole.bytes, in: entry.database, isLast: true)
    }

    private func append(_ encoded: borrowing ByteBuffer, in database: Int, isLast: Bool) {
        let chunk = chunk(with: encoded.count + Self.entryOverheadMax)
        let count = chunk.content.append(encoded: encoded.bytes, in: database, isLast: isLast, options)
        if count >= Self.chunkBytes { closeChunk() }
    }

    /// The open chunk, or a new one where it has no room for so many bytes: the fixed ones first.
    private func chunk(with count: Int) -> SnapshotChunk {
        let needed = count + SnapshotContent.paddingMax
        if let current {
            if current.content.hasRoom(for: needed) { return current }
            closeChunk()
        }
        let isLong = needed > Self.fixedRoom
        let chunk = isLong ? nil : spareFixed.popLast() ?? spare.popLast()
        let opened = chunk ?? SnapshotChunk(room: max(needed, Self.fixedRoom))
        current = opened
        return opened
    }

    /// The snapshot is complete: what is in the open chunk is ready too.
    package func finish() {
        closeChunk()
    }

    private func closeChunk() {
        guard let chunk = current else { return }
        close(chunk)
        current = nil
    }

    private func close(_ chunk: SnapshotChunk) {
        chunk.content.finish(fillsPages: options.fillsPages && !chunk.continues)
        closedBytes += chunk.content.bytes.count
        if chunk.isSliced { slicedBytes += chunk.content.bytes.count }
        ready.append(chunk)
    }

    /// A chunk of other bytes (the header), which counts as pending until `recycle`.
    package func makeChunk(_ bytes: [UInt8]) -> SnapshotChunk {
        let chunk = SnapshotChunk(bytes, fillsPages: options.fillsPages)
        closedBytes += chunk.content.bytes.count
        return chunk
    }

    /// Whether there is a chunk to write.
    package var hasChunk: Bool { !ready.isEmpty }

    /// Whether the next chunk to write ends inside an entry; nil if there is none.
    package var nextChunkContinues: Bool? { ready.first?.continues }

    /// The next chunk to write. It counts as pending until `recycle`.
    package func takeChunk() -> SnapshotChunk? {
        ready.isEmpty ? nil : ready.removeFirst()
    }

    /// The chunk has been written, or is given up.
    package func recycle(_ chunk: SnapshotChunk) {
        closedBytes -= chunk.content.bytes.count
        if chunk.isSliced { slicedBytes -= chunk.content.bytes.count }
        chunk.reset()
        putAside(chunk)
    }

    /// All is written: gives the memory of a chunk back that is not fixed, which takes the kernel some time. False when none is left.
    package func releaseChunk() -> Bool { spare.popLast() != nil }

    /// An empty chunk is kept for later, but none that was made for a long value.
    private func putAside(_ chunk: SnapshotChunk) {
        if chunk.isFixed {
            spareFixed.append(chunk)
        } else if chunk.content.room == Self.fixedRoom, spare.count < Self.spareMax {
            spare.append(chunk)
        }
    }
}

extension SnapshotEncoder: SlicingSnapshotSink {
    package func takeSlice(of entry: borrowing SnapshotEntry, atMost elements: Int) -> Bool {
        let isDivisible = SnapshotCollection.isDivisible(entry, options)
        if !isSlicing {
            sliced.reset(compresses: options.compresses)
            if entry.isHuge, !isDivisible { beginStreaming(in: entry.database) }
        }
        isSlicing = true
        if streaming != nil { return stream(entry, atMost: elements) }
        if copying == nil {
            let isEncoded = sliced.encode(entry, options, atMost: elements)
            if isDivisible || isEncoded && sliced.bytes.count <= Self.chunkBytes / 4 {
                append(sliced.bytes, in: entry.database, isLast: isEncoded)
                sliced.bytes.removeAll()
                isSlicing = !isEncoded
                return isEncoded
            }
            guard isEncoded else { return false }
            copying = (
                SnapshotChunk(room: sliced.bytes.count + Self.entryOverheadMax + SnapshotContent.paddingMax),
                0
            )
        }
        guard let (chunk, start) = copying else { return false }
        let end = min(start + CollectionEncoder.sliceBytes, sliced.bytes.count)
        let isLast = end == sliced.bytes.count
        _ = chunk.content.append(
            encoded: sliced.bytes.bytes.extracting(start..<end), in: entry.database, isLast: isLast, options)
        copying = isLast ? nil : (chunk, end)
        guard isLast else { return false }
        chunk.isSliced = true
        close(chunk)
        sliced.reset(compresses: false)
        isSlicing = false
        return true
    }

    private func beginStreaming(in database: Int) {
        closeChunk()
        _ = chunk(with: 0).content.append(encoded: RawSpan(), in: database, isLast: false, options)
        streaming = (0, false)
    }

    /// Encodes a slice if the last one is in chunks, and copies up to a slice there. Returns whether the entry is complete.
    private func stream(_ entry: borrowing SnapshotEntry, atMost elements: Int) -> Bool {
        guard var (start, isEncoded) = streaming else { return true }
        if start == sliced.bytes.count {
            sliced.bytes.removeAll()
            (start, isEncoded) = (0, sliced.encode(entry, options, atMost: elements))
        }
        // There is no padding inside an entry, so these chunks are exactly full. One is closed only when more bytes follow.
        if let full = current, full.content.bytes.count == Self.chunkBytes, start < sliced.bytes.count {
            full.continues = true
            closeChunk()
        }
        let chunk = chunk(with: 0)
        let room = Self.chunkBytes - chunk.content.bytes.count
        let end = min(start + min(room, 2 * CollectionEncoder.sliceBytes), sliced.bytes.count)
        let isLast = isEncoded && end == sliced.bytes.count
        chunk.isSliced = true
        _ = chunk.content.append(continuing: sliced.bytes.bytes.extracting(start..<end), isLast: isLast)
        streaming = isLast ? nil : (end, isEncoded)
        guard isLast else { return false }
        closeChunk()
        sliced.reset(compresses: false)
        isSlicing = false
        return true
    }
}
