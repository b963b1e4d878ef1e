import Testing
import Wire

@Suite struct ByteBufferMarkTests {
    @Test(arguments: [16_384, 16_385, 100_001]) func aMarkLastsUntilTheMemoryChanges(capacity: Int) {
        var buffer = ByteBuffer(capacity: capacity)
        var marks = [buffer.mark]
        buffer.setMark(42)
        buffer.append(0xFF, repeating: buffer.capacity)
        marks.append(buffer.mark)
        buffer.removeAll(keepingCapacity: true)
        marks.append(buffer.mark)
        buffer.append(0xFF, repeating: 3 * capacity)
        marks.append(buffer.mark)
        buffer.setMark(43)
        marks.append(buffer.mark)
        buffer.removeAll(keepingCapacity: false)
        marks.append(buffer.mark)
        #expect(marks == [nil, 42, 42, nil, 43, nil])
    }
}
