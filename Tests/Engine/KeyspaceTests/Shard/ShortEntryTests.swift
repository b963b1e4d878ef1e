import Memory
import TestSupport
import Testing

@testable import Keyspace

/// The short ways to an entry against the general ones.
@Suite struct ShortEntryTests {
    @Test func theKeysOffsetUnderAllFlags() {
        for flags in UInt8.min...UInt8.max where flags & EntryHeader.long == 0 {
            for rest in [0, ~0xFF00] as [UInt64] {
                let header = EntryHeader(word: rest | UInt64(flags) << 8)
                #expect(header.shortKeyOffset == header.keyOffset)
            }
        }
    }

    @Test(arguments: 0..<16) func keysDifferInAnyByte(offset: Int) {
        for length in Array(0...70) + [255] {
            let left = UnsafeMutableRawPointer.allocate(byteCount: length, alignment: 16)
            let block = UnsafeMutableRawPointer.allocate(byteCount: offset + length, alignment: 16)
            defer {
                unsafe left.deallocate()
                unsafe block.deallocate()
            }
            unsafe left.initializeMemory(as: UInt8.self, repeating: 7, count: length)
            let right = unsafe (block + offset).initializeMemory(as: UInt8.self, repeating: 7, count: length)
            for place in 0...length {
                if place < length { unsafe right[place] = 8 }
                let isEqual = unsafe Bytes.equalShort(left, right, length)
                #expect(isEqual == (place == length))
                if place < length { unsafe right[place] = 7 }
            }
        }
    }

    @Test(arguments: [0, 1, 15, 16, 255, 256]) func anOverwrittenEntryIsLikeANewOne(keyLength: Int) throws {
        var dice = Dice(seed: UInt64(keyLength))
        var kept = makeShard()
        var renewed = makeShard()
        let key = [UInt8](repeating: 0x6B, count: keyLength)
        let hash = kept.hash(key.raw)
        for step in 0..<800 {
            let value = [UInt8](
                repeating: UInt8(step % 256), count: [0, 502, 1010, 65_525][step / 200] + dice.below(20))
            let expiry: ExpiryChange = step / 10 % 2 == 0 ? .clear : .at(start + Int64(1 + dice.below(99)))
            let tag = ItemTag(rawValue: dice.below(4) == 0 ? 7 : 0)
            if let old = renewed.locate(key.raw, hash, in: db0) { renewed.remove(old, in: db0) }
            let id = try present(
                kept.store(
                    key.raw, hash, in: db0, value: value.raw, tag: tag, encoding: .raw, expiry: expiry,
                    at: start))
            let new = try present(
                renewed.store(
                    key.raw, hash, in: db0, value: value.raw, tag: tag, encoding: .raw, expiry: expiry,
                    at: start))
            let isAlike =
                kept.entry(id).header.word == renewed.entry(new).header.word
                && kept.expiry(of: id) == renewed.expiry(of: new)
            let (found, whole) = (kept.locate(key.raw, hash, in: db0), array(kept.value(of: id)))
            #expect(isAlike && found == id && whole == value)
            var short: [UInt8]?
            var other: EntryID?
            if let bytes = kept.findShortString(key.raw, hash, in: db0, at: start, .peek, other: &other) {
                short = array(bytes)
            }
            #expect(other == (short == nil ? id : nil))
            #expect(short == (keyLength < 256 && value.count < 512 ? value : nil))
        }
        let complaints = kept.checkInvariants()
        #expect(complaints == [])
    }
}
