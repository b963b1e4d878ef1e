import Testing
import Wire

@testable import Durability

@Suite struct SnapshotCompressionTests {
    private let flat = [UInt8](repeating: 7, count: 60)

    /// Bytes that no compression makes shorter.
    private func noise(_ number: Int, count: Int = 60) -> [UInt8] {
        var dice = Dice(seed: UInt64(number))
        return (0..<count).map { _ in UInt8(dice.below(256)) }
    }

    private func length(_ value: [UInt8], _ compression: inout SnapshotCompression) -> Int {
        var bytes = ByteBuffer()
        compression.append(value: value.span.raw, to: &bytes)
        return bytes.count
    }

    @Test func afterManyAttemptsInVainFewAreMadeUntilOneSucceeds() {
        var compression = SnapshotCompression()
        #expect(length(flat, &compression) < 20)
        for number in 0..<100 { #expect(length(noise(number), &compression) == 61) }
        let lengths = (0..<20).map { _ in length(flat, &compression) }
        let first = lengths.firstIndex { $0 < 20 } ?? 20
        #expect(1..<8 ~= first)
        #expect(lengths[first...].allSatisfy { $0 < 20 })
    }

    @Test func keysInVainSayNothingAboutValues() {
        var compression = SnapshotCompression()
        var bytes = ByteBuffer()
        for number in 0..<100 { compression.append(key: noise(number).span.raw, to: &bytes) }
        #expect(length(flat, &compression) < 20)
    }

    @Test func aLongValueIsJudgedByItsBeginning() {
        var compression = SnapshotCompression()
        let value = noise(1, count: 256) + [UInt8](repeating: 7, count: 2000)
        #expect(length(value, &compression) > value.count)
        #expect(length(Array(value.reversed()), &compression) < 400)
    }
}
