import Synchronization
import TestSupport
import Testing
import Wire

@testable import Journal

/// Several writers and readers at once. The model is the list of appends, sorted by the positions that they were given.
@Suite struct ConcurrentJournalTests {
    private struct Append {
        let bytes: [UInt8]
        let audience: Journal.Audience
        let databases: (first: Int, last: Int)?
        var end: Int64 = 0
        /// `offset` and `endForAOF` right after it.
        var seen: (offset: Int64, endForAOF: Int64) = (0, 0)
    }

    private final class Progress: Sendable {
        let writersLeft = Atomic<Int>(4)
        var isOver: Bool { writersLeft.load(ordering: .acquiring) == 0 }
    }

    private let journal = Journal()

    private func select(_ database: Int) -> [UInt8] {
        Array("*2\r\n$6\r\nselect\r\n$\(database < 10 ? 1 : 2)\r\n\(database)\r\n".utf8)
    }

    private func read(_ cursor: Journal.Cursor, bytesMax: Int = .max) -> [UInt8] {
        var buffer = ByteBuffer()
        journal.read(cursor, into: &buffer, bytesMax: bytesMax)
        return buffer.bytes.copied()
    }

    private func isEqual(_ one: [UInt8], _ other: [UInt8]) -> Bool {
        one.span.raw.isEqual(to: other.span.raw)
    }

    /// One append in `oddEvery` has another audience or database than the usual ones.
    private func write(seed: UInt64, count: Int, oddEvery: Int, _ progress: Progress) async -> [Append] {
        var (dice, appends) = (Dice(seed: seed), [Append]())
        for number in 0..<count {
            let size = 8 + dice.below(dice.below(300) == 0 ? 200_000 : 600)
            var bytes = [UInt8](repeating: UInt8(dice.below(256)), count: size)
            for _ in 0..<4 { bytes[dice.below(size)] = UInt8(dice.below(256)) }
            var append = Append(bytes: bytes, audience: .all, databases: (0, 0))
            if dice.below(oddEvery) == 0 {
                let databases: [(Int, Int)?] = [nil, (0, 0), (1, 1), (0, 1), (1, 0), (20, 20)]
                let audiences: [Journal.Audience] = [.all, .aof, .replicas]
                append = Append(
                    bytes: bytes, audience: audiences[dice.below(3)], databases: databases[dice.below(6)])
            }
            let range = journal.reserve(size, for: append.audience, databases: append.databases)
            // A writer that loses its CPU here.
            if dice.below(40) == 0 { await Task.yield() }
            journal.commit(bytes.span.raw, to: range)
            (append.end, append.seen) = (range.upperBound, (journal.offset, journal.endForAOF))
            appends.append(append)
            if number % 500 == 499 { journal.forgetDatabase() }
        }
        progress.writersLeft.subtract(1, ordering: .releasing)
        return appends
    }

    private func follow(_ cursor: Journal.Cursor, _ progress: Progress) async -> (
        bytes: [UInt8], tips: [Int64: Int64]
    ) {
        var (bytes, tips) = ([UInt8](), [Int64: Int64]())
        while !progress.isOver {
            let tip = journal.tip
            tips[tip.position] = tip.offset
            bytes += read(cursor, bytesMax: 50_000)
            await Task.yield()
        }
        return (bytes + read(cursor), tips)
    }

    private func takeFrames(_ shared: Journal.Cursor, _ progress: Progress) async -> (
        bytes: [UInt8], ends: [Int64]
    ) {
        var (bytes, ends) = ([UInt8](), [Int64]())
        while true {
            let isOver = progress.isOver
            let (cursor, offsets) = journal.split(shared, bytesMin: 10_000)
            await Task.yield()
            guard let cursor else {
                if isOver { return (bytes, ends) }
                continue
            }
            bytes += read(cursor, bytesMax: offsets.count)
            ends.append(offsets.upperBound)
            journal.close(cursor)
        }
    }

    /// With an AOF the message itself takes the lock, since it is not meant for the file.
    @Test(arguments: [(Journal.Audience.replicas, 1), (.all, 101)])
    func aMessageAmongWritesLeavesThemFreeOfTheLock(writes audience: Journal.Audience, lockedCount: Int) {
        let (write, message) = (Array("write".utf8), Array("message".utf8))
        let (file, replica) = (
            journal.openCursor(for: .aof).cursor, journal.openCursor(for: .replicas).cursor
        )
        var stream = select(0)
        for _ in 0..<100 {
            let end = journal.append(write.span.raw, for: audience, databases: (0, 0))
            journal.append(message.span.raw, for: .replicas)
            stream += write + message
            #expect(journal.endForAOF == (audience == .all ? end : 0))
        }
        #expect(journal.lockedAppendCount == lockedCount)
        #expect(read(replica) == stream && journal.offset == stream.count)
        #expect(read(file) == (audience == .all ? select(0) + repeatElement(write, count: 100).joined() : []))
    }

    @Test(arguments: [3, 100, 1_000_000])
    func readersGetTheAppendsInTheOrderOfTheirPositions(oddEvery: Int) async throws {
        let (progress, count, seed) = (Progress(), 2000, UInt64(oddEvery))
        let cursors = [Journal.Audience.aof, .replicas, .replicas].map { journal.openCursor(for: $0).cursor }
        async let file = follow(cursors[0], progress)
        async let replica = follow(cursors[1], progress)
        async let frames = takeFrames(cursors[2], progress)
        let appends = await withTaskGroup { group in
            for writer in 0..<4 as Range<UInt64> {
                group.addTask { await write(seed: seed + writer, count: count, oddEvery: oddEvery, progress) }
            }
            return await group.reduce(into: [Append]()) { $0 += $1 }
        }

        let audiences: [Journal.Audience] = [.aof, .replicas]
        var (streams, selected): ([[UInt8]], [Int?]) = ([[], []], [nil, nil])
        var (end, offsets): (Int64, [Int64: Int64]) = (0, [0: 0])
        var faults = 0
        for append in appends.sorted(by: { $0.end < $1.end }) {
            let gap = Int(append.end - end) - append.bytes.count
            let prefix = gap == 0 ? [] : select(append.databases?.first ?? -1)
            if gap != prefix.count { faults += 1 }
            for index in 0..<2 where append.audience.contains(audiences[index]) {
                streams[index] += prefix + append.bytes
                guard let databases = append.databases else { continue }
                if gap == 0, selected[index] != databases.first { faults += 1 }
                selected[index] = databases.last
            }
            end = append.end
            offsets[end] = Int64(streams[1].count)
            if append.seen.offset < streams[1].count { faults += 1 }
            if append.audience.contains(.aof), append.seen.endForAOF < end { faults += 1 }
        }
        let endsForAOF = Set(appends.filter { $0.audience.contains(.aof) }.map(\.end) + [0])
        faults += appends.count { !endsForAOF.contains($0.seen.endForAOF) }
        let (found, boundaries) = await ((file, replica, frames), Set(offsets.values))
        let areEqual = [
            isEqual(found.0.bytes, streams[0]), isEqual(found.1.bytes, streams[1]),
            isEqual(found.2.bytes, streams[1]),
        ]
        #expect(faults == 0 && areEqual == [true, true, true])
        #expect([found.0.tips, found.1.tips].joined().allSatisfy { offsets[$0.key] == $0.value })
        #expect((found.2.ends + appends.map(\.seen.offset)).allSatisfy(boundaries.contains))
        #expect(journal.end == end && journal.readableEnd == end && journal.offset == streams[1].count)
        for cursor in cursors { journal.close(cursor) }
        #expect(journal.memoryBytes <= 64 << 10)
    }

    /// More ranges are open than the commit point has places for notes.
    @Test(arguments: 1...UInt64(3))
    func readersStopAtTheFirstRangeThatIsNotCommitted(seed: UInt64) {
        var dice = Dice(seed: seed)
        let cursor = journal.openCursor(for: .replicas).cursor
        let records = (0..<1500).map { [UInt8](repeating: UInt8($0 % 251), count: 1 + dice.below(300)) }
        let ranges = records.map { journal.reserve($0.count, for: .all, databases: (0, 0)) }
        #expect(journal.offset == ranges.last?.upperBound && journal.tip == (0, 0))
        var (open, bytes, faults) = (Array(records.indices), [UInt8](), 0)
        while !open.isEmpty {
            let index = open.remove(at: dice.below(open.count))
            let record = records[index]
            journal.commit(record.span.raw, to: ranges[index])
            bytes += read(cursor)
            let expected = open.first.map { ranges[$0].lowerBound } ?? journal.end
            if journal.tip != (expected, expected) || bytes.count != expected { faults += 1 }
        }
        let isWhole = isEqual(bytes, records.reduce(into: select(0)) { $0 += $1 })
        #expect(faults == 0 && isWhole)
    }

    @Test func aCursorThatOpensBehindAnUnfinishedRangeGetsOnlyWhatFollows() {
        let (early, late) = ([UInt8](repeating: 1, count: 200_000), Array("late".utf8))
        let range = journal.reserve(early.count, for: .all, databases: (0, 0))
        let (cursor, position, offset) = journal.openCursor(for: .replicas)
        #expect(position == range.upperBound && offset == range.upperBound)
        journal.append(late.span.raw, for: .all, databases: (0, 0))
        #expect(read(cursor).isEmpty && journal.split(cursor, bytesMin: 1).offsets == offset..<offset)
        journal.commit(early.span.raw, to: range)
        #expect(read(cursor) == select(0) + late)
    }
}
