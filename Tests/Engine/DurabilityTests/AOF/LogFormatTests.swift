import TestSupport
import Testing
import Wire

@testable import Durability

@Suite struct LogFormatTests {
    private func sum(_ pieces: [[UInt8]]) -> UInt64 {
        var sum = LogChecksum()
        for piece in pieces { sum.add(piece.span.raw) }
        return sum.value
    }

    @Test func cutsMakeNoDifferenceAndChangesDo() {
        let bytes = (0..<100).map { UInt8(truncatingIfNeeded: $0 &* 37) }
        let whole = sum([bytes])
        for cut in 0...100 { #expect(sum([Array(bytes[..<cut]), Array(bytes[cut...])]) == whole) }
        for index in 0..<100 {
            for bit in 0..<8 {
                var changed = bytes
                changed[index] ^= 1 << UInt8(bit)
                #expect(sum([changed]) != whole)
            }
        }
        #expect(sum([bytes + [0]]) != whole)
    }

    @Test func aCheckLineHoldsItsSumAndItsPlace() {
        for length in [0, 1, 70_000] {
            var sum = LogChecksum()
            var line = ByteBuffer()
            sum.add([UInt8](repeating: 7, count: length).span.raw)
            LogAnnotation.appendCheck(sum, to: &line)
            #expect(line.count == LogAnnotation.checkLength)
            let check = LogAnnotation.check(in: line.bytes)
            #expect(check?.sum == sum.value && check?.place == UInt32(length))
        }
        #expect(LogAnnotation.check(in: Array("#CHECK:0123456789abcdeg00000000\r\n".utf8).span.raw) == nil)
    }

    @Test func manifestsAreReadAndWrittenAsRedisDoes() throws {
        let text = """
            file appendonly.aof.2.base.rdb seq 2 type b
            file "my \\"log\\".1.incr.aof" seq 1 type h
            file appendonly.aof.3.incr.aof seq 3 type i
            file appendonly.aof.4.incr.aof seq 4 type i core 0 cores 2
            file appendonly.aof.5.incr.aof seq 5 type i core 1 cores 2

            """
        let manifest = try LogManifest(parsing: Array(text.utf8))
        #expect(manifest.base?.name == "appendonly.aof.2.base.rdb")
        #expect(manifest.history.map(\.name) == ["my \"log\".1.incr.aof"])
        #expect(manifest.increments.map(\.sequence) == [3, 4, 5])
        #expect(manifest.generationCount == 2)
        #expect(manifest.lastSequence == 5)
        let written = String(decoding: manifest.bytes, as: UTF8.self)
        #expect(written.hasPrefix("# sum ") && written.split(separator: "\n", maxSplits: 1)[1] == text)
        #expect(try LogManifest(parsing: manifest.bytes) == manifest)
    }

    /// A line that is missing, or another word in it, would be other data.
    @Test func manifestsAreChecked() throws {
        var manifest = LogManifest()
        for number in 1...3 {
            manifest.increments.append(.init(name: "a.\(number)", sequence: Int64(number), kind: .increment))
        }
        let bytes = manifest.bytes
        let problem = { (bytes: [UInt8]) in
            do throws(ManifestError) { _ = try LogManifest(parsing: bytes) } catch {
                return Optional(error.problem)
            }
            return nil
        }
        for cut in bytes.indices { #expect(problem(Array(bytes[..<cut])) != nil) }
        // Before that stands what makes the first line a sum.
        for index in bytes.indices.dropFirst("# sum ".utf8.count) {
            for bit in 0..<8 {
                var flipped = bytes
                flipped[index] ^= 1 << UInt8(bit)
                #expect(problem(flipped) == .sum)
            }
        }
    }

    @Test(arguments: [
        ("", ManifestError.Problem.empty), ("\n", .malformed), ("file a seq 1 type b", .tooLong),
        ("file a seq 1\n", .malformed), ("file a seq 1 type z\n", .kind), ("file a/b seq 1 type b\n", .path),
        ("file a seq 9223372036854775807 type i\n", .number),
        ("file a seq 1 type i core -1 cores 2\n", .number), ("file a seq 0 type b\n", .malformed),
        ("file a seq x type b\n", .malformed),
        ("file a seq 1 type b\nfile b seq 2 type b\n", .secondBase),
        ("file a seq 2 type i\nfile b seq 2 type i\n", .sequence),
        ("file " + String(repeating: "a", count: 1024) + " seq 1 type b\n", .tooLong),
    ])
    func badManifestsSayWhy(text: String, problem: ManifestError.Problem) {
        #expect {
            try LogManifest(parsing: Array(text.utf8))
        } throws: { ($0 as? ManifestError)?.problem == problem }
    }

    /// Items of a file, presented in pieces of `piece` bytes.
    private func scan(_ bytes: [UInt8], piece: Int) -> [String] {
        var scanner = LogScanner()
        var items: [String] = []
        var ranges: [ArgumentRange] = []
        var (start, end) = (0, 0)
        while true {
            ranges.removeAll()
            let item = scanner.next(bytes.span.raw.extracting(start..<end), appendingTo: &ranges)
            switch item {
            case .request(let length):
                let words = ranges.map {
                    String(
                        decoding: bytes[(start + Int($0.offset))..<(start + Int($0.offset + $0.length))],
                        as: UTF8.self)
                }
                items.append(words.joined(separator: " "))
                start += length
            case .annotation(let length): start += length
            case .incomplete:
                if end == bytes.count {
                    if start < end { items.append("torn at \(start)") }
                    return items
                }
                end = min(bytes.count, end + piece)
            case .broken(let reason):
                return items + ["broken at \(start): \(reason)"]
            case .wrongSum: return items + ["wrong sum at \(start)"]
            }
        }
    }

    private func file() -> [UInt8] {
        var buffer = ByteBuffer()
        buffer.append(
            "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n#TS:1700000000\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n")
        var sum = LogChecksum()
        sum.add(buffer.bytes)
        LogAnnotation.appendCheck(sum, to: &buffer)
        buffer.append("*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n")
        return buffer.bytes.copied()
    }

    @Test func recordsComeInAnyPieces() {
        for piece in 1...120 {
            #expect(scan(file(), piece: piece) == ["SELECT 0", "SET k v", "INCR n"])
        }
    }

    @Test func everyCutEndsWithTheLastWholeRecord() {
        let bytes = file()
        for cut in 0..<bytes.count {
            let items = scan(Array(bytes[..<cut]), piece: 7)
            #expect(items.filter { !$0.hasPrefix("torn") }.count <= 3)
            #expect(!items.contains { $0.hasPrefix("broken") || $0.hasPrefix("wrong") }, "cut at \(cut)")
        }
    }

    @Test func everyFlipInWhatIsSummedIsFound() {
        let bytes = file()
        let summed = bytes.count - 22
        for index in 0..<summed {
            for bit in 0..<8 {
                var flipped = bytes
                flipped[index] ^= 1 << UInt8(bit)
                let items = scan(flipped, piece: 1000)
                let isFound = items.last.map {
                    $0.hasPrefix("torn") || $0.hasPrefix("broken") || $0.hasPrefix("wrong")
                }
                // A line that is no longer one with a sum checks nothing: then the records are right.
                #expect(
                    isFound == true || items == ["SELECT 0", "SET k v", "INCR n"],
                    "bit \(bit) of byte \(index)")
            }
        }
    }
}

@Suite struct LogInspectionTests {
    private func record(_ key: String) -> [UInt8] {
        Array("*2\r\n$4\r\nINCR\r\n$\(key.utf8.count)\r\n\(key)\r\n".utf8)
    }

    /// A batch with its checksum.
    private func batch(_ keys: [String], _ sum: inout LogChecksum) -> [UInt8] {
        var buffer = ByteBuffer()
        for key in keys { buffer.append(record(key)) }
        sum.add(buffer.bytes)
        let start = buffer.count
        LogAnnotation.appendCheck(sum, to: &buffer)
        sum.add(buffer.bytes.from(start))
        return buffer.bytes.copied()
    }

    /// What a file is, presented in pieces of `piece` bytes.
    private func inspect(
        _ bytes: [UInt8], isOurs: Bool = true, isAfterRestart: Bool = false, piece: Int = .max
    ) -> LogInspection.Finding {
        var inspection = LogInspection(isOurs: isOurs)
        var (start, end) = (0, 0)
        while end < bytes.count {
            end += min(piece, bytes.count - end)
            start += inspection.take(bytes.span.raw.extracting(start..<end))
        }
        return inspection.conclude(
            rest: bytes.span.raw.from(start), isAfterRestart: isAfterRestart)
    }

    /// A record that was cut off is no damage, whatever its value holds: also lines of another log, or of this one elsewhere.
    @Test func aTornValueMayHoldAPieceOfALog() {
        var sum = LogChecksum()
        let records = batch(["a"], &sum)
        let value = Array((0..<50).map { _ in records }.joined())
        let torn = records + Array("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$99999\r\n".utf8) + value
        #expect(inspect(torn) == .torn(end: records.count))
        // One of its own, behind a length that is wrong, is damage.
        var broken = batch(["b"], &sum)
        broken[broken.count - LogAnnotation.checkLength - 6] = UInt8(ascii: "9")
        guard case .broken = inspect(records + broken) else {
            Issue.record("a wrong length in front of a checksum")
            return
        }
    }

    /// A batch that says how much of the file is synced.
    private func mark(_ bytes: Int, before keys: [String] = ["marked"], _ sum: inout LogChecksum) -> [UInt8] {
        var line = ByteBuffer()
        LogAnnotation.appendSynced(bytes, to: &line)
        sum.add(line.bytes)
        return line.bytes.copied() + batch(keys, &sum)
    }

    @Test func afterAPowerCutOnlyWhatWasSyncedMustBeWhole() {
        var sum = LogChecksum()
        let synced = batch(["a", "bb"], &sum)
        let marked = synced + mark(synced.count, &sum)
        let bytes = marked + batch(["ccc"], &sum) + batch(["dddd"], &sum)
        #expect(inspect(bytes, isAfterRestart: true) == .whole(end: bytes.count))
        for index in bytes.indices where index + 10 < synced.count || index >= synced.count {
            var holed = bytes
            for place in index..<min(index + 10, bytes.count) { holed[place] = 0 }
            switch inspect(holed, isAfterRestart: true) {
            case .torn(let end): #expect(end >= synced.count && end <= index)
            case .broken(let place, _, _): #expect(index < synced.count && place < synced.count)
            case .whole: Issue.record("a hole at \(index) is not seen")
            }
            // Without a power cut nothing is missing in the middle: it has been damaged.
            if index + 10 < marked.count, case .broken = inspect(holed) { continue }
            #expect(index + 10 >= marked.count)
        }
    }

    private func file() -> (bytes: [UInt8], lastBatch: Int) {
        var sum = LogChecksum()
        let first = batch(["a", "bb"], &sum) + batch(["ccc"], &sum)
        return (first + batch(["dddd", "e"], &sum), first.count)
    }

    @Test func everyCutIsTornAtItsLastWholeRecord() {
        let (bytes, _) = file()
        #expect(inspect(bytes) == .whole(end: bytes.count))
        for cut in 1..<bytes.count {
            for behind in Self.behindRecords {
                let file = Array(bytes[..<cut]) + behind
                // What was cut off in a line with a checksum and what is behind it make a comment.
                let isComment = { (end: Int) in
                    end > cut && file[cut..<end].allSatisfy { [0, 0x0A, LogRoom.filler].contains($0) }
                }
                switch inspect(file) {
                // The first byte of such a line looks like room itself.
                case .whole(let end):
                    #expect(end == cut || isComment(end) || end + 1 == cut && bytes[end] == LogRoom.filler)
                case .torn(let end): #expect(end <= cut || isComment(end))
                case .broken(let offset, _, let reason):
                    Issue.record(
                        "cut at \(cut) with \(behind.count) bytes behind: broken at \(offset): \(reason)")
                }
            }
        }
    }

    /// What may be behind the last byte written: nothing, room for more, zeros after a power cut, or both.
    private static let behindRecords: [[UInt8]] = {
        let (room, zeros) = (Self.room(3000), [UInt8](repeating: 0, count: 40))
        return [[], [0], zeros, [LogRoom.filler], room, room + zeros, zeros + room]
    }()

    /// Room behind an offset at which no line ends.
    private static func room(_ count: Int) -> [UInt8] {
        Array(LogRoom.piece(at: 20).prefix(count))
    }

    /// Whatever is damaged: it is found the same in any pieces, and a file that is cut where that says is whole.
    @Test func aDamagedFileIsWholeOnceItIsCut() {
        let select = Array("*2\r\n$6\r\nselect\r\n$1\r\n0\r\n".utf8)
        var sum = LogChecksum()
        sum.add(select.span.raw)
        let bytes = select + batch(["a", "bb", "ccc"], &sum) + mark(20, &sum) + batch(["dddd", "e"], &sum)
        for index in bytes.indices {
            for damage in "+9\0".utf8 {
                var damaged = bytes + Self.behindRecords[index % Self.behindRecords.count]
                damaged[index] = damage
                for isAfterRestart in [false, true] {
                    let finding = inspect(damaged, isAfterRestart: isAfterRestart)
                    #expect(inspect(Array(damaged.prefix(finding.end))) == .whole(end: finding.end))
                    let inPieces = inspect(damaged, isAfterRestart: isAfterRestart, piece: 1 + index % 100)
                    #expect(inPieces == finding)
                }
            }
        }
    }

    @Test func whatLiesBehindADamageIsNotKept() {
        var inspection = LogInspection()
        let behind = Array((0..<1000).map { _ in record("a") }.joined())
        let bytes = record("a") + Array("JUNK".utf8) + behind
        #expect(inspection.take(bytes.span.raw) >= bytes.count - LogAnnotation.checkLength)
    }

    @Test func roomBehindTheRecordsIsNoDamage() {
        let (bytes, _) = file()
        for count in [1, 2, 43, 44, 45, 108, 1025, 16_000] {
            let room = Self.room(count)
            #expect(inspect(bytes + room) == .whole(end: bytes.count))
            #expect(inspect(room) == .whole(end: 0))
        }
    }

    @Test func roomIsLinesThatNobodyTakesForRecords() {
        for offset in Int64(0)..<200 where !LogRoom.isLineEnd(offset) {
            let room = Array(LogRoom.piece(at: offset))
            let lines = room.split(separator: 0x0A, omittingEmptySubsequences: false)
            #expect(lines.dropLast().allSatisfy { !$0.isEmpty && $0.count < 64 })
            // The piece may be repeated, and what is written behind a block begins a line.
            #expect(LogRoom.isLineEnd(offset + Int64(room.count) - 1 - offset % 64))
            #expect((room + room).prefix(20_000).elementsEqual((room + room).dropFirst(64).prefix(20_000)))
        }
        #expect(LogRoom.isLineEnd(LogRoom.blockBytes - 1))
    }

    /// redis-server may have gone on with a file, without sums: that is no half of a batch.
    @Test(arguments: [false, true])
    func whatRedisHasWrittenBehindARecordIsThere(isAfterRestart: Bool) {
        let select = Array("*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n".utf8)
        let (begin, end) = (Array("*1\r\n$5\r\nMULTI\r\n".utf8), Array("*1\r\n$4\r\nEXEC\r\n".utf8))
        var sum = LogChecksum()
        let records = batch(["a"], &sum)
        let closed = records + mark(records.count, before: [], &sum)
        var block = records
        while block.count < LogRoom.blockBytes { block += LogRoom.piece(at: Int64(block.count)) }
        // Behind half of a batch too: it has loaded that.
        for bytes in [
            records, closed, Array(block.prefix(Int(LogRoom.blockBytes))), records + record("half"),
        ] {
            for theirs in [select + record("b"), begin + select + record("b") + end] {
                let all = bytes + theirs + record("c")
                #expect(inspect(all, isAfterRestart: isAfterRestart) == .whole(end: all.count))
                let torn = all + record("d").dropLast()
                #expect(inspect(torn, isAfterRestart: isAfterRestart) == .torn(end: all.count))
            }
        }
        // What a node writes itself counts with its sum.
        let own = Array("*2\r\n$6\r\nselect\r\n$1\r\n0\r\n".utf8)
        for half in [record("b"), own + record("b"), Self.room(108) + record("b")] {
            #expect(inspect(records + half, isAfterRestart: isAfterRestart) == .torn(end: records.count))
        }
        #expect(inspect(own + record("b"), isAfterRestart: isAfterRestart) == .torn(end: 0))
        // Nor does it become redis-server's where that has written the manifest.
        #expect(inspect(records + select + record("b"), isOurs: false).isWhole)
        #expect(inspect(records + own + record("b"), isOurs: false) == .torn(end: records.count))
    }

    @Test func everyFlipIsFoundOrHarmless() {
        let (bytes, lastBatch) = file()
        let room = Self.room(2000)
        for index in bytes.indices {
            for (bit, behind) in (0..<8).flatMap({ [($0, []), ($0, room)] }) {
                var flipped = bytes + behind
                flipped[index] ^= 1 << UInt8(bit)
                switch inspect(flipped) {
                case .whole:
                    #expect(index >= bytes.count - LogAnnotation.checkLength, "byte \(index), bit \(bit)")
                case .torn(let end):
                    #expect(index >= lastBatch && end >= lastBatch, "byte \(index), bit \(bit)")
                case .broken: continue
                }
            }
        }
    }

    @Test func aTransactionThatWasCutIsNotBegun() {
        let begin = Array("*1\r\n$5\r\nMULTI\r\n".utf8)
        let end = Array("*1\r\n$4\r\nEXEC\r\n".utf8)
        #expect(inspect(record("a") + begin + record("b") + end).isWhole)
        #expect(inspect(record("a") + begin + record("b")) == .torn(end: record("a").count))
    }
}
