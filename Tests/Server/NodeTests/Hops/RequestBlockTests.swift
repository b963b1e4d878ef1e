import Commands
import Reactor
import Testing
import Wire

@testable import Node

/// A `RequestBlock` against a list of lists of words.
@Suite struct RequestBlockTests {
    private func request(number: Int) -> HopRequest {
        HopRequest(.get, of: .connection(.none, ticket: UInt32(number)), version: .v2)
    }

    private func words(of index: Int, in block: borrowing RequestBlock) -> [[UInt8]] {
        let arguments = block.arguments(of: block[index])
        var words: [[UInt8]] = []
        for place in 0..<arguments.count { words.append(arguments[place].copied()) }
        return words
    }

    /// The words with some bytes between them, as in a frame.
    private func frame(_ words: [[UInt8]]) -> (bytes: [UInt8], ranges: [ArgumentRange]) {
        var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
        for word in words {
            ranges.append(ArgumentRange(offset: UInt32(bytes.count + 3), length: UInt32(word.count)))
            bytes += [1, 2, 3] + word
        }
        return (bytes, ranges)
    }

    @Test(arguments: 1...10 as ClosedRange<UInt64>)
    func itKeepsRequestsWhileBothHalvesGrow(seed: UInt64) {
        var random = SimulatedRandom(seed: seed)
        var block = RequestBlock()
        var model: [(number: Int, words: [[UInt8]])] = []
        for number in 0..<300 {
            let (step, keyCount) = (1 + random.below(2), 1 + random.below(12))
            var words: [[UInt8]] = (0...keyCount * step).map { _ in
                let length = random.below(random.once(in: 100) ? 5000 : 20)
                return (0..<length).map { UInt8(truncatingIfNeeded: $0 &+ number) }
            }
            let (bytes, ranges) = frame(words)
            let arguments = Arguments(bytes: bytes.span.raw, ranges: ranges.span)
            switch random.below(40) {
            case 0:
                block.removeAll()
                model = []
                continue
            case 1:
                block.insertFirst(request(number: number))
                model.insert((number, []), at: 0)
                continue
            case 2..<6:
                let replacement = Array("cursor \(number)".utf8)
                block.append(request(number: number), arguments, replacingFirst: replacement.span.raw)
                words[1] = replacement
            case 6..<30:
                let some = (0..<keyCount).filter { $0 == number % keyCount || random.once(in: 6) }
                let keys = some.map { 1 + $0 * step }
                block.append(request(number: number), arguments, keys: keys.span, step: step)
                words = [words[0]] + keys.flatMap { words[$0..<$0 + step] }
            default: block.append(request(number: number), arguments)
            }
            model.append((number, words))
            var faults = block.count == model.count ? 0 : 1
            for index in model.indices where faults == 0 {
                guard case .connection(_, UInt32(model[index].number)) = block[index].asker,
                    self.words(of: index, in: block) == model[index].words
                else {
                    faults += 1
                    continue
                }
            }
            #expect(faults == 0, "request \(number)")
        }
    }

    @Test func aLargeRequestIsReadFromItsOwnBuffer() {
        let words = [Array("SET".utf8), Array("key".utf8), [UInt8](repeating: 7, count: 100_000)]
        let (bytes, ranges) = frame(words)
        var block = RequestBlock()
        var large = request(number: 0)
        large.isOutside = true
        block.append(large, Arguments(bytes: bytes.span.raw, ranges: ranges.span))
        let received = [9, 9] + bytes
        block.outside = RequestBytes(ByteBuffer(received.span.raw), from: 2)
        let (found, capacity) = (self.words(of: 0, in: block), block.capacity)
        #expect(found == words && capacity < 1000)
        let returned = block.takeOutside().count
        #expect(returned == received.count)
    }
}
