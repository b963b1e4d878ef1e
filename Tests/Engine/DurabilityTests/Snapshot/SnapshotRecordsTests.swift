import Keyspace
import TestSupport
import Testing
import Wire

@testable import Durability

/// The base of a log as commands: its records bring back what the shard held.
@Suite struct SnapshotRecordsTests {
    private func records() -> SnapshotOptions {
        var options = SnapshotOptions()
        options.writesRecords = true
        return options
    }

    private func number(_ digits: [UInt8]) throws -> Int {
        let value = Decimal.parse(digits.span.raw)
        return Int(try #require(value))
    }

    /// What the records of a file say, executed by hand.
    private func replay(_ file: [UInt8]) throws -> [Key: Image] {
        var scanner = LogScanner()
        var found: [Key: Image] = [:]
        var database = 0
        var place = 0
        while place < file.count {
            var ranges: [ArgumentRange] = []
            let rest = file.span.raw.from(place)
            let item = scanner.next(rest, appendingTo: &ranges)
            if case .annotation(let length) = item {
                place += length
                continue
            }
            guard case .request(let length) = item else {
                Issue.record("no record at \(place)")
                return found
            }
            let words = ranges.map { range in
                rest.extracting(Int(range.offset)..<Int(range.offset + range.length)).copied()
            }
            switch (String(decoding: words[0], as: UTF8.self), words.count) {
            case ("select", 2), ("SELECT", 2): database = try number(words[1])
            case ("SET", 3), ("SET", 5):
                if words.count == 5 { #expect(words[3] == Array("PXAT".utf8)) }
                let expiry = words.count == 5 ? Int64(try number(words[4])) : nil
                let old = found.updateValue(
                    Image(value: words[2], expiry: expiry), forKey: Key(database: database, key: words[1]))
                #expect(old == nil, "a key comes once")
            default: Issue.record("an unexpected record at \(place)")
            }
            place += length
        }
        return found
    }

    /// The base that a shard makes.
    private func base(of shard: inout Shard) -> [UInt8] {
        var pieces = SummedPieces()
        var file = SnapshotLayout.headerOfRecords(summed: true)
        pieces.add(SummedPiece(offset: 0, length: file.count, sum: CRC64.of(file.span.raw)))
        // In another order than they were made: each chunk says its database itself.
        for chunk in contents(&shard, options: records()).reversed() {
            let content = chunk.content.bytes.bytes.copied()
            pieces.add(SummedPiece(offset: file.count, length: content.count, sum: chunk.content.sum.value))
            file += content
        }
        let end = SnapshotLayout.endOfRecords(after: pieces, summed: true)
        #expect(end.offset == file.count)
        return file + end.bytes
    }

    @Test func aShardComesBackFromItsRecords() throws {
        var shard = makeShard()
        fill(&shard, keys: 3_000, dice: Dice(seed: 7))
        #expect(try replay(base(of: &shard)) == images(&shard))
    }

    @Test func anEmptyShardIsAFileOfOneRecordThatChangesNothing() throws {
        for summed in [false, true] {
            let file = SnapshotLayout.headerOfRecords(summed: summed)
            #expect(try replay(file).isEmpty)
            #expect(!file.isEmpty, "redis-server refuses an empty base")
        }
    }

    /// The sum at the end finds every changed byte, and that it is there itself: a lost end.
    @Test func aDamagedBaseIsFound() {
        var shard = makeShard()
        fill(&shard, keys: 50, dice: Dice(seed: 8))
        let file = base(of: &shard)
        func finding(_ bytes: [UInt8]) -> LogInspection.Finding {
            var inspection = LogInspection(isOurs: false)
            let taken = inspection.take(bytes.span.raw)
            return inspection.conclude(rest: bytes.span.raw.from(taken))
        }
        #expect(finding(file) == .whole(end: file.count))
        for place in file.indices {
            var flipped = file
            flipped[place] ^= 1
            #expect(!finding(flipped).isWhole, "flipped at \(place)")
        }
        for end in LogAnnotation.checkLength + 1..<file.count {
            #expect(!finding(Array(file[..<end])).isWhole, "cut at \(end)")
        }
    }
}
