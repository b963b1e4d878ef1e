import Testing

@testable import Memory

struct BlockSizeTests {
    @Test func spanIsThirtyTwoBytes() { #expect(MemoryLayout<Span>.stride == 32) }

    @Test func everyRequestFitsItsBlockClosely() {
        for bytes in 0...200_000 {
            let size = BlockSize.rounding(bytes)
            #expect(size >= bytes && size % 8 == 0)
            #expect(size - bytes <= max(8, bytes / (bytes <= BlockSize.slabMax ? 64 : 8)))
            let coarse = BlockSize.roundingCoarsely(bytes)
            #expect(
                coarse >= size && coarse - bytes <= max(8, bytes / 8) && BlockSize.rounding(coarse) == coarse)
            #expect(BlockSize.rounding(size) == size, "a block's own size asks for the same block")
            if bytes > BlockSize.slabMax { #expect(size % 4096 == 0) }
        }
    }

    @Test func classesAndSizesMatch() {
        for index in 0..<BlockSize.classCount {
            let size = BlockSize.size(ofClass: index)
            #expect(BlockSize.sizeClass(ofRounded: size) == index)
            #expect(BlockSize.rounding(size) == size)
            if index > 0 { #expect(BlockSize.rounding(BlockSize.size(ofClass: index - 1) + 1) == size) }
            let tail = BlockSize.spanPages(ofClass: index) * 4096 % size
            #expect(
                tail < BlockSize.spanPages(ofClass: index) * 4096 / 128
                    && BlockSize.spanPages(ofClass: index) <= 128)
        }
        #expect(BlockSize.size(ofClass: BlockSize.classCount - 1) == BlockSize.slabMax)
    }
}
