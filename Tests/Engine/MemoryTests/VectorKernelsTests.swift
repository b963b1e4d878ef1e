import Memory
import TestSupport
import Testing

/// Every instruction set that this processor has, against byte-by-byte models.
@Suite struct VectorKernelsTests {
    private static let lengths = [0, 1, 7, 31, 32, 33, 127, 128, 129, 255, 256, 511, 512, 513, 1500]

    private func noise(_ count: Int, _ dice: inout Dice) -> [UInt8] {
        (0..<count).map { _ in UInt8(truncatingIfNeeded: dice.next() >> 20) }
    }

    private func with<T>(_ bytes: [UInt8], _ body: (RawSpan) -> T) -> T { body(unsafe bytes.span.bytes) }

    @Test(arguments: VectorKernels.all) func countsBitsAndLeadingBytes(_ kernels: VectorKernels) {
        var dice = Dice(seed: 1)
        for length in Self.lengths {
            let bytes = noise(length + 3, &dice)
            let ones = with(bytes) { kernels.countOnes(in: $0.extracting(3..<bytes.count)) }
            #expect(ones == bytes[3...].reduce(0) { $0 + $1.nonzeroBitCount })
            for tail in [[], [0xFE] + [UInt8](repeating: 0xFF, count: 200)] {
                let leading = with([UInt8](repeating: 0xFF, count: length) + tail) {
                    kernels.countLeading(0xFF, in: $0)
                }
                #expect(leading == length)
            }
        }
    }

    @Test(arguments: VectorKernels.all, VectorKernels.Operation.allCases)
    func combinesBytes(_ kernels: VectorKernels, _ operation: VectorKernels.Operation) {
        var dice = Dice(seed: 2)
        for length in Self.lengths {
            var left = noise(length + 2, &dice)
            let right = noise(length, &dice)
            var expected = left
            for (index, byte) in right.enumerated() {
                switch operation {
                case .and: expected[index] &= byte
                case .or: expected[index] |= byte
                case .xor: expected[index] ^= byte
                case .andNot: expected[index] &= ~byte
                case .not: expected[index] = ~byte
                case .max: expected[index] = max(left[index], byte)
                }
            }
            let made = with(left) { left in
                with(right) { kernels.combined(operation, left, $0, length: length + 3) }
            }
            with(right) { kernels.combine(operation, &left, with: $0) }
            #expect(made == expected + [0] && left == expected)
        }
    }

    @Test(arguments: VectorKernels.all) func packsMergesAndCountsRegisters(_ kernels: VectorKernels) {
        var dice = Dice(seed: 3)
        let registers = noise(16_384, &dice).map { $0 & 63 }
        var dense = [UInt8](repeating: 0, count: 12_288)
        do {
            var span = dense.mutableSpan
            var bytes = unsafe span.mutableBytes
            _ = kernels.pack(registers, into: &bytes)
        }
        var merged = [UInt8](repeating: 20, count: 16_384)
        with(dense) { kernels.merge(dense: $0, into: &merged) }
        #expect(merged == registers.map { max($0, 20) })
        #expect(dense[0] == registers[0] | registers[1] << 6)
        for values in [merged, [UInt8](repeating: 63, count: 16_384)] {
            var histogram = [UInt16](repeating: 0, count: 64)
            for value in values { histogram[Int(value)] += 1 }
            #expect(kernels.histogram(of: values) == histogram)
        }
    }

    @Test(arguments: VectorKernels.all) func findsTheStartOfASparseRun(_ kernels: VectorKernels) {
        var dice = Dice(seed: 4)
        var string = [UInt8](repeating: 0, count: 15) + [0x80]
        var (firstByOffset, total) = ([Int: Int](), 0)
        while total < 16_384 {
            let zeros = min(16_384 - total - 1, Int.random(in: 1...300, using: &dice))
            if zeros > 0 {
                firstByOffset[string.count] = total
                if zeros > 64 { string.append(UInt8(0x40 | (zeros - 1) >> 8)) }
                string.append(UInt8(truncatingIfNeeded: zeros - 1))
            }
            firstByOffset[string.count] = total + zeros
            string.append(0x84)
            total += zeros + 1
        }
        for index in stride(from: 0, to: 16_384, by: 43) {
            let run = with(string) { kernels.run(near: index, inSparse: $0) } ?? (offset: 0, first: 0)
            #expect(firstByOffset[run.offset] == run.first && run.first <= index)
        }
        for damaged in [string + [0], string + [0x40], Array(string.dropLast())] {
            let run = with(damaged) { kernels.run(near: 0, inSparse: $0) }
            #expect(run == nil)
        }
    }

    /// Streams store these hashes. DIGEST's tests compare other lengths with Redis.
    @Test func xxh3IsTheStandardOne() {
        #expect(with([]) { VectorKernels.xxh3($0) } == 0x2D06_8005_38D3_94C2)
    }
}
