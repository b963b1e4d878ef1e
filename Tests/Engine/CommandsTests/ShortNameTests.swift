import Testing
import Wire

@testable import CommandSpecs
@testable import Commands

@Suite struct ShortNameTests {
    @Test(arguments: [0, 5, 8, 9]) func aRequestNamesWhatThePlainSearchFinds(offset: Int) {
        let index = CommandIndex(hiding: [.flushall, .keys])
        for spec in CommandTable.specs {
            let name = Array(spec.name.utf8)
            var variants = [
                name, Array(spec.name.uppercased().utf8), [], Array(name.dropLast()), name + [0], name + [32],
                [0] + name,
            ]
            for bit in 0..<8 * min(name.count, 9) {
                variants.append(name)
                variants[variants.count - 1][bit / 8] ^= 1 << (bit % 8)
            }
            for variant in variants {
                let bytes = [UInt8](repeating: UInt8(ascii: "m"), count: offset) + variant
                let ranges = [ArgumentRange(offset: UInt32(offset), length: UInt32(variant.count))]
                let fast = index.find(namedBy: Arguments(bytes: bytes.span.raw, ranges: ranges.span))
                let plain = index.find(variant.span.raw)
                if fast != plain { Issue.record("\(variant) is not found as in the plain search") }
            }
        }
    }
}
