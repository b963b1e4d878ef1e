import CShims

/// Loops over many bytes, with the best vector instructions that the processor has. They keep no state, so any core may call them.
///
/// Unsafe, everywhere in this file: the C functions touch only as many bytes as the preconditions have checked, and keep no address.
package struct VectorKernels: Sendable {
    /// The numbers are those of `kernels.h`.
    package enum Operation: Int32, CaseIterable, Sendable {
        case and, or, xor
        /// `left & ~right`
        case andNot
        /// `~right`
        case not
        /// The larger byte.
        case max
    }

    private let level: Int32

    package static var best: VectorKernels { VectorKernels(level: Int32(CORONET_LEVEL_AVX512)) }

    /// One for each instruction set, the portable one first.
    package static var all: [VectorKernels] { (0...best.level).map { VectorKernels(level: $0) } }

    // MARK: Bitmaps

    package func countOnes(in bytes: RawSpan) -> Int {
        unsafe bytes.withUnsafeBytes { unsafe coronet_count_ones(level, $0.baseAddress, $0.count) }
    }

    /// How many bytes at the start equal `byte`.
    package func countLeading(_ byte: UInt8, in bytes: RawSpan) -> Int {
        unsafe bytes.withUnsafeBytes { unsafe coronet_count_leading(level, $0.baseAddress, $0.count, byte) }
    }

    /// `length` bytes: `left` combined with `right`, which is no longer, then the rest of `left`, then zeros.
    package func combined(_ operation: Operation, _ left: RawSpan, _ right: RawSpan, length: Int) -> [UInt8] {
        precondition(
            right.byteCount <= left.byteCount && left.byteCount <= length, "the operands fit the result")
        // With no capacity, that initialiser writes to the empty array that all threads share.
        guard length > 0 else { return [] }
        return unsafe [UInt8](unsafeUninitializedCapacity: length) { buffer, count in
            let target = UnsafeMutableRawBufferPointer(buffer)
            unsafe left.withUnsafeBytes { left in
                unsafe right.withUnsafeBytes { right in
                    unsafe coronet_combine(
                        level, operation.rawValue, target.baseAddress, left.baseAddress, right.baseAddress,
                        right.count)
                    unsafe UnsafeMutableRawBufferPointer(rebasing: target[right.count...])
                        .copyMemory(from: UnsafeRawBufferPointer(rebasing: left[right.count...]))
                }
                unsafe UnsafeMutableRawBufferPointer(rebasing: target[left.count..<length])
                    .initializeMemory(as: UInt8.self, repeating: 0)
            }
            count = length
        }
    }

    /// Combines the start of `target`, as the left operand, with `right`.
    package func combine(_ operation: Operation, _ target: inout [UInt8], with right: RawSpan) {
        precondition(right.byteCount <= target.count, "the operand fits the result")
        unsafe target.withUnsafeMutableBytes { target in
            unsafe right.withUnsafeBytes {
                unsafe coronet_combine(
                    level, operation.rawValue, target.baseAddress, target.baseAddress, $0.baseAddress,
                    $0.count)
            }
        }
    }

    // MARK: HyperLogLog

    private static var registerCount: Int { 16_384 }
    private static var denseBytes: Int { 12_288 }

    /// Raises registers of one byte to those of a dense HyperLogLog, given without its header.
    package func merge(dense: RawSpan, into registers: inout [UInt8]) {
        precondition(
            dense.byteCount == Self.denseBytes && registers.count == Self.registerCount,
            "all registers are there")
        unsafe dense.withUnsafeBytes { unsafe coronet_merge_dense(level, &registers, $0.baseAddress) }
    }

    /// The reverse. Returns how many bytes it has written.
    package func pack(_ registers: [UInt8], into dense: inout MutableRawSpan) -> Int {
        precondition(
            dense.byteCount == Self.denseBytes && registers.count == Self.registerCount,
            "all registers are there")
        unsafe dense.withUnsafeMutableBytes { unsafe coronet_pack_dense(level, $0.baseAddress, registers) }
        return Self.denseBytes
    }

    /// How many registers have each value of `0..<64`.
    package func histogram(of registers: [UInt8]) -> [UInt16] {
        precondition(registers.count == Self.registerCount, "all registers are there")
        var histogram = [UInt16](repeating: 0, count: 64)
        unsafe coronet_count_registers(level, &histogram, registers)
        return histogram
    }

    /// In a sparse HyperLogLog with its header: the offset and the first register of the run that holds a register, or of one
    /// shortly before it. Nil for a damaged string, and for some that no server writes.
    package func run(near index: Int, inSparse string: RawSpan) -> (offset: Int, first: Int)? {
        let run = unsafe string.withUnsafeBytes {
            unsafe coronet_find_run(level, $0.baseAddress, $0.count, Int32(index))
        }
        return run.offset < 0 ? nil : (Int(run.offset), Int(run.first))
    }

    // MARK: XXH3

    /// The 64-bit hash with seed 0 and the default secret. libxxhash chooses the instructions.
    package static func xxh3(_ input: RawSpan) -> UInt64 {
        unsafe input.withUnsafeBytes { unsafe coronet_xxh3($0.baseAddress, $0.count) }
    }
}
