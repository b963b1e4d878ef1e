import Testing
import Wire

@testable import CommandSpecs
@testable import Commands

@Suite struct ScoreTests {
    @Test func shortDecimalsAreReadLikeAllOthers() {
        var texts = [
            "", "-", ".", "1.", ".5", "-0", "1.2.3", "999999999999999", "9999999999999999", "1e3", "1 ",
        ]
        var state: UInt64 = 1
        for _ in 0..<5000 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            var digits = Array(String(state >> (8 + state >> 59)))
            digits.insert(".", at: Int(state >> 32) % digits.count)
            texts.append(String(digits))
        }
        for bytes in texts.map({ Array($0.utf8) }) {
            let (fast, general) = (Score.parse(bytes.span.raw), FloatText.parse(bytes.span.raw))
            #expect(fast?.bitPattern == general?.bitPattern, "\(String(decoding: bytes, as: UTF8.self))")
        }
    }
}
