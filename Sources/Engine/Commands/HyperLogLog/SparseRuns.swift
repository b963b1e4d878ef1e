import Keyspace
import Wire

/// Equal registers side by side, as one code of a sparse HyperLogLog holds them.
struct SparseRun {
    static var valueMax: UInt8 { 32 }

    let value: UInt8
    let length: Int

    /// Reads the code at `offset` and moves behind it. Nil if the string ends first.
    @inline(__always)
    init?(_ string: RawSpan, at offset: inout Int) {
        guard offset < string.byteCount else { return nil }
        let code = string.byte(at: offset)
        offset += 1
        if code & 0xC0 == 0x40 {
            guard offset < string.byteCount else { return nil }
            (value, length) = (0, (Int(code & 0x3F) << 8 | Int(string.byte(at: offset))) + 1)
            offset += 1
        } else {
            // Without a branch, which could not be predicted.
            let isValue = 0 &- code >> 7
            value = (code >> 2 & 31 &+ 1) & isValue
            length = Int(code & ~(isValue & 0xFC)) &+ 1
        }
    }
}

/// Writes registers as the fewest codes, the full ones first.
struct SparseWriter: ~Copyable {
    private var string: ByteBuffer
    /// The run that is not written yet.
    private(set) var value: UInt8 = 0
    private var length = 0

    /// Goes on behind these bytes.
    init(_ string: consuming ByteBuffer) { self.string = string }

    var byteCount: Int { string.count }

    @inline(__always)
    mutating func add(_ value: UInt8, times count: Int) {
        guard count > 0 else { return }
        if value != self.value { flush() }
        (self.value, length) = (value, length + count)
    }

    consuming func finish() -> ByteBuffer {
        flush()
        return string
    }

    @inline(__always)
    private mutating func flush() {
        if value == 0, length > 0 {
            if length > 64 { string.append(UInt8(0x40 | (length - 1) >> 8)) }
            string.append(UInt8(truncatingIfNeeded: length - 1))
            length = 0
        }
        while length > 0 {
            string.append(0x80 | (value - 1) << 2 | UInt8(min(length, 4) - 1))
            length -= min(length, 4)
        }
    }
}

extension HyperLogLog {
    enum SparseChange {
        case none, raised
        /// The string is damaged or unusual, or has to become dense.
        case needsAllRegisters
    }

    /// Raises one register of a sparse string. Only the codes around it are decoded and written again.
    static func raise(_ index: Int, to value: UInt8, inSparse string: inout ByteBuffer) -> SparseChange {
        // The register before may join the new run.
        guard value <= SparseRun.valueMax,
            var (offset, first) = Kernels.best.run(near: max(index - 1, 0), inSparse: string.bytes)
        else { return .needsAllRegisters }
        var start = offset
        while let run = SparseRun(string.bytes, at: &offset), first + run.length <= index {
            if first + run.length == index { break }
            (start, first) = (offset, first + run.length)
        }
        var changed = header(encoding: 1, capacity: string.count + 16)
        changed.append(string.bytes.extracting(headerBytes..<start))
        var writer = SparseWriter(changed)
        offset = start
        while first <= index, let run = SparseRun(string.bytes, at: &offset) {
            if first + run.length <= index {
                writer.add(run.value, times: run.length)
            } else {
                guard run.value < value else { return .none }
                writer.add(run.value, times: index - first)
                writer.add(value, times: 1)
                writer.add(run.value, times: first + run.length - index - 1)
            }
            first += run.length
        }
        var end = offset
        while let run = SparseRun(string.bytes, at: &offset), run.value == writer.value {
            writer.add(run.value, times: run.length)
            end = offset
        }
        changed = writer.finish()
        changed.append(string.bytes.from(end))
        string = changed
        return .raised
    }
}
