import Testing

@testable import Service

struct HeapTrimmerTests {
    /// Free and resident MiB at each look, and the looks that trim.
    @Test(
        arguments: [
            ([(1, 50), (2, 500), (1, 900)], []),
            ([(1, 50), (100, 150), (1, 150)], []),
            ([(1, 50), (100, 150), (100, 150), (100, 50), (100, 50), (100, 50)], [2]),
            // The second peak reuses the free blocks, and is over before the next look.
            ([(100, 150), (100, 150), (100, 50), (100, 150), (100, 150)], [1, 4]),
        ] as [([(Int, Int)], [Int])])
    func memoryThatStaysFreeIsReturnedOnce(looks: [(Int, Int)], trims: [Int]) {
        var trimmer = HeapTrimmer()
        #expect(
            looks.indices.filter {
                trimmer.isDue(freeBytes: looks[$0].0 << 20, residentBytes: looks[$0].1 << 20)
            } == trims)
    }
}
