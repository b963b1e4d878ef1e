import Memory

/// How many strings are compressed, and to what.
package struct CompressedTotals: Equatable, Sendable {
    package var count = 0
    package var plainBytes = 0
    package var storedBytes = 0

    package init() {}

    package mutating func add(_ other: CompressedTotals, times sign: Int = 1) {
        count += sign * other.count
        plainBytes += sign * other.plainBytes
        storedBytes += sign * other.storedBytes
    }
}

/// An entry that may have moved or gone since: `Shard.entry(at:)` tells.
package struct EntryPlace: Sendable {
    let handle: Handle
    let hash: KeyHash
    let database: Int
}

/// What a shard keeps beside its compressed strings. A class, because reading a value changes its buffers. Lives in one shard.
final class CompressedValues {
    /// What a heap holds, since a flush frees a heap without looking at its entries.
    struct Tally: Equatable {
        var totals = CompressedTotals()
        /// Values by decoder.
        var counts: [Int] = []

        mutating func count(_ value: CompressedValue, _ change: Int) {
            while counts.count <= value.decoder { counts.append(0) }
            counts[value.decoder] += change
            while counts.last == 0 { counts.removeLast() }
            totals.count += change
            totals.plainBytes += change * value.plainLength
            totals.storedBytes += change * value.byteCount
        }
    }

    static var decodersMax: Int { 256 }
    /// Further values that become hot are left out, and come again when they have been read as often once more.
    static var hotMax: Int { 256 }

    /// Each is kept as long as it has values.
    private(set) var decoders: [(decoder: (any ValueDecoder)?, values: Int)] = []
    private(set) var heaps: [Tally] = []
    private(set) var totals = CompressedTotals()
    /// The reads between two aging sweeps that make a value hot.
    var readsOfHot = Int.max
    var hot: [EntryPlace] = []

    /// Used last first. No command holds more than two values at once.
    private var buffers = (0..<4).map { _ in UnpackBuffer() }
    /// A write may hand many entries to a snapshot while its command holds a value.
    private let snapshotBuffer = UnpackBuffer()

    var bufferBytes: Int { buffers.reduce(snapshotBuffer.byteCount) { $0 + $1.byteCount } }

    // MARK: Unpacking

    /// Valid until three other values have been unpacked, or `freeBuffers`. Asking again for the same one costs a comparison.
    func unpack(_ value: CompressedValue) -> ByteRun {
        let held = buffers.firstIndex { $0.holds(value) }
        let index = held ?? buffers.count - 1
        for place in stride(from: index, to: 0, by: -1) { buffers.swapAt(place, place - 1) }
        if held == nil { buffers[0].fill(with: value, decoder(of: value)) }
        return buffers[0].plain
    }

    /// Valid until the next call, or `freeBuffers`.
    func unpackForSnapshot(_ value: CompressedValue) -> ByteRun {
        snapshotBuffer.fill(with: value, decoder(of: value))
        return snapshotBuffer.plain
    }

    func freeBuffers() { for buffer in buffers + [snapshotBuffer] { buffer.free() } }

    func decoder(of value: CompressedValue) -> any ValueDecoder {
        guard let decoder = decoders[value.decoder].decoder else {
            preconditionFailure("a compressed value has outlived its decoder")
        }
        return decoder
    }

    // MARK: Counting

    /// The place that `decoder` has or would get; nil if all are taken.
    func place(for decoder: any ValueDecoder) -> Int? {
        let number = decoder.number
        return decoders.firstIndex { $0.decoder?.number == number } ?? decoders.firstIndex { $0.values == 0 }
            ?? (decoders.count < Self.decodersMax ? decoders.count : nil)
    }

    func add(_ value: CompressedValue, _ decoder: any ValueDecoder, heap: Int) {
        if value.decoder == decoders.count { decoders.append((nil, 0)) }
        if decoders[value.decoder].values == 0 { decoders[value.decoder].decoder = decoder }
        decoders[value.decoder].values += 1
        count(value, 1, heap: heap)
    }

    func remove(_ value: CompressedValue, heap: Int) {
        count(value, -1, heap: heap)
        release(1, ofDecoder: value.decoder)
    }

    func move(_ value: CompressedValue, fromHeap old: Int, toHeap new: Int) {
        count(value, -1, heap: old)
        count(value, 1, heap: new)
    }

    func removeAll(inHeap heap: Int) {
        guard heap < heaps.count else { return }
        let tally = exchange(&heaps[heap], with: Tally())
        totals.add(tally.totals, times: -1)
        for (place, count) in tally.counts.enumerated() where count > 0 { release(count, ofDecoder: place) }
    }

    private func count(_ value: CompressedValue, _ change: Int, heap: Int) {
        while heaps.count <= heap { heaps.append(Tally()) }
        totals.add(heaps[heap].totals, times: -1)
        heaps[heap].count(value, change)
        totals.add(heaps[heap].totals)
    }

    private func release(_ count: Int, ofDecoder place: Int) {
        decoders[place].values -= count
        guard decoders[place].values == 0 else { return }
        decoders[place].decoder = nil
        // Under the next decoder in this place the same frame means other bytes.
        for buffer in buffers { buffer.forget() }
    }
}
