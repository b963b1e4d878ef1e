import Reactor
import Testing
import Wire

@testable import Commands

@Suite struct MergeStateTests {
    /// The states that three writers pass through while they write to one key and sometimes hear of each other.
    static func history(seed: UInt64) -> [MergeState] {
        var random = SimulatedRandom(seed: seed)
        var current = [MergeState](repeating: MergeState(), count: 3)
        var all: [MergeState] = []
        for step in 0..<24 {
            let (writer, now) = (Int.random(in: 0..<3, using: &random), Int64(step / 3))
            current[writer].settleExpiry(at: now)
            let stamp = Stamp(
                time: max(Stamp.time(atMillis: now), current[writer].latest + 1), writer: UInt32(writer + 1))
            switch Int.random(in: 0..<8, using: &random) {
            case 0: current[writer].set(Array("\(step)".utf8), tag: UInt64(step % 2), at: stamp)
            case 1:
                current[writer].set(step % 2 == 0 ? nil : Array("text".utf8), deadline: now + 2, at: stamp)
            case 2: current[writer].expire(at: step % 2 == 0 ? nil : now + 1, stamp: stamp)
            case 3, 4: _ = current[writer].add(Int64(step), at: stamp)
            default: current[writer].merge(all.randomElement(using: &random) ?? MergeState())
            }
            all.append(current[writer])
        }
        return all
    }

    static func merged(_ left: MergeState, _ right: MergeState) -> MergeState {
        var result = left
        result.merge(right)
        return result
    }

    @Test(arguments: 0..<UInt64(50)) func mergingIsCommutativeAssociativeAndIdempotent(seed: UInt64) {
        let states = Self.history(seed: seed)
        var random = SimulatedRandom(seed: seed)
        for _ in 0..<40 {
            let picked = states.shuffled(using: &random)
            let (a, b, c) = (picked[0], picked[1], picked[2])
            #expect(Self.merged(a, a) == a)
            #expect(Self.merged(a, b) == Self.merged(b, a))
            #expect(Self.merged(Self.merged(a, b), c) == Self.merged(a, Self.merged(b, c)))
        }
    }

    @Test(arguments: 0..<UInt64(10)) func statesSurviveTheirFormatAndCutBytesAreRefused(seed: UInt64) {
        for state in Self.history(seed: seed) {
            let (whole, stamps) = (
                state.encoded(withValue: true).copied, state.encoded(withValue: false).copied
            )
            let decoded = MergeState(whole.span.raw)
            #expect(decoded == state)
            for length in 0..<stamps.count {
                let cut = MergeState(stamps.span.raw.extracting(0..<length))
                #expect(cut == nil)
            }
        }
    }

    @Test func concurrentIncrementsAddUpAndALaterSetResetsThem() {
        var (left, right) = (MergeState(), MergeState())
        left.set(Array("10".utf8), at: Stamp(time: 1, writer: 1))
        _ = left.add(2, at: Stamp(time: 2, writer: 1))
        _ = right.add(5, at: Stamp(time: 2, writer: 2))
        right.expire(at: 100, stamp: Stamp(time: 3, writer: 2))
        let both = Self.merged(left, right)
        #expect(both.visible(at: 100) == Array("17".utf8))
        #expect(both.visible(at: 101) == nil)
        left.set(nil, at: Stamp(time: 4, writer: 1))
        #expect(Self.merged(both, left).visible(at: 0) == nil)
    }
}

extension ByteBuffer {
    fileprivate var copied: [UInt8] { bytes.copied() }
}
