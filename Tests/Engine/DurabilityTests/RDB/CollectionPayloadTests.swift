import Keyspace
import Testing
import Wire

@testable import Durability

@Suite struct CollectionPayloadTests {
    private static func string(_ bytes: [UInt8]) -> [UInt8] { [UInt8(bytes.count)] + bytes }

    private static func ziplist(_ entries: [[UInt8]]) -> [UInt8] {
        let body: [UInt8] = entries.flatMap { entry -> [UInt8] in [0] + entry } + [0xFF]
        return string([UInt8(10 + body.count), 0, 0, 0, 0, 0, 0, 0, UInt8(entries.count), 0] + body)
    }

    private static func listpack(_ entries: [[UInt8]]) -> [UInt8] {
        let body: [UInt8] = entries.flatMap { entry -> [UInt8] in entry + [UInt8(entry.count)] } + [0xFF]
        return string([UInt8(6 + body.count), 0, 0, 0, UInt8(entries.count), 0] + body)
    }

    private static let noTime = [UInt8](repeating: 0, count: 8)

    /// Values without a footer, and what they hold.
    private static let samples: [([UInt8], String)] = {
        var all: [([UInt8], String)] = []
        func add(_ text: String, _ parts: [UInt8]...) { all.append((parts.flatMap { $0 }, text)) }
        add("a -1", [1, 2, 1, 97, 0xC0, 0xFF])
        add("a", [2, 1, 1, 97])
        add("a=1.5 b=-inf", [3, 2, 1, 97, 3, 49, 46, 53, 1, 98, 255])
        add("a=b", [4, 1, 1, 97, 1, 98])
        add("a=2.0", [5, 1, 1, 97, 0, 0, 0, 0, 0, 0, 0, 0x40])
        add("a=b", [9], string([1, 1, 97, 1, 2, 98, 0, 0, 0xFF]))
        add(
            "a 12 -2 -3 -65536", [10],
            ziplist([[1, 97], [0xFD], [0xFE, 0xFE], [0xC0, 0xFD, 0xFF], [0xF0, 0, 0, 0xFF]]))
        add("-1 256", [11], string([2, 0, 0, 0, 2, 0, 0, 0, 0xFF, 0xFF, 0, 1]))
        add("a=3.0", [12], ziplist([[1, 97], [0xF4]]))
        add("a=b", [13], ziplist([[1, 97], [0x40, 1, 98]]))
        add("a b", [14, 2], ziplist([[1, 97]]), ziplist([[0x80, 0, 0, 0, 1, 98]]))
        add("a=-1", [16], listpack([[0x81, 97], [0xDF, 0xFF]]))
        add("a=127.0", [17], listpack([[0xE0, 1, 97], [127]]))
        add(
            "a -2 b", [18, 2, 2], listpack([[0xF0, 1, 0, 0, 0, 97], [0xF2, 0xFE, 0xFF, 0xFF]]), [1, 1, 98])
        add("a 1", [20], listpack([[0x81, 97], [0xF4, 1, 0, 0, 0, 0, 0, 0, 0]]))
        add("a=b a@9", [22, 1, 9, 1, 97, 1, 98])
        add("a=b a@9", [23], listpack([[0x81, 97], [0x81, 98], [9]]))
        add("a=b c=d a@7", [24, 5, 0, 0, 0, 0, 0, 0, 0, 2, 3, 1, 97, 1, 98, 0, 1, 99, 1, 100])
        add(
            "a=b c=d c@9", [25], noTime,
            listpack([[0x81, 97], [0x81, 98], [0], [0x81, 99], [0x81, 100], [9]]))
        return all
    }()

    private func decode(_ value: [UInt8]) -> CollectionImage? {
        let payload = value + [10, 0] + Self.noTime
        return DumpPayload.collection(in: payload.span.raw)
    }

    private func text(_ image: CollectionImage?) -> [String]? {
        guard let image else { return nil }
        var words: [String] = []
        image.forEach { element in
            let value =
                image.kind == .hash
                ? "=" + element.value.text : image.kind == .sortedSet ? "=\(element.score)" : ""
            words.append(element.key.text + value)
        }
        return words
            + image.deadlines.map { String(decoding: $0.field, as: UTF8.self) + "@\($0.time.rawValue)" }
    }

    @Test func everyEncodingIsRead() {
        for (value, expected) in Self.samples {
            #expect(text(decode(value))?.joined(separator: " ") == expected, "type \(value[0])")
            for length in 0..<value.count {
                #expect(decode(Array(value[..<length])) == nil, "type \(value[0])")
            }
        }
    }

    @Test func aChangedPayloadIsRefusedOrComesBackFromTheShard() {
        var dice = Dice(seed: freshSeed("collection payloads"))
        var shard = makeShard()
        let key: [UInt8] = [1]
        var stored = 0
        for _ in 0..<20_000 {
            var value = Self.samples[dice.below(Self.samples.count)].0
            for _ in 0...dice.below(2) { value[dice.below(value.count)] = UInt8(dice.below(256)) }
            guard let image = decode(value), image.kind != .stream else { continue }
            let hash = shard.hash(key.span.raw)
            let database = DatabaseIndex(rawValue: 0)
            let outcome = shard.store(image, key.span.raw, hash, in: database, expiry: .clear, at: start)
            #expect((outcome == .duplicate) == image.isInconsistent)
            guard outcome == .stored, let id = shard.locate(key.span.raw, hash, in: database) else {
                continue
            }
            var payload = ByteBuffer()
            DumpPayload.append(shard.view(of: id), in: .redis, compressing: true, to: &payload)
            let back = DumpPayload.collection(in: payload.bytes)
            #expect(text(back)?.sorted() == text(image)?.sorted())
            stored += 1
        }
        let faults = shard.checkInvariants()
        #expect(faults.isEmpty && stored > 1000)
    }
}
