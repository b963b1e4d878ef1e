import Journal
import TestSupport
import Testing
import Wire

@Suite struct JournalTests {
    private let journal = Journal()

    private func select(_ database: Int) -> String { "*2\r\n$6\r\nselect\r\n$1\r\n\(database)\r\n" }

    private func append(_ text: String, for audience: Journal.Audience = .all, in databases: (Int, Int)) {
        let bytes = Array(text.utf8)
        journal.append(bytes.span.raw, for: audience, databases: databases)
    }

    private func add(_ text: String, to block: borrowing JournalBlock, in database: Int) -> Bool {
        let bytes = Array(text.utf8)
        return block.add(bytes.span.raw, count: 1, databases: (database, database))
    }

    private func read(_ cursor: Journal.Cursor, bytesMax: Int = .max) -> [UInt8] {
        var buffer = ByteBuffer()
        journal.read(cursor, into: &buffer, bytesMax: bytesMax)
        return buffer.bytes.copied()
    }

    private func text(_ cursor: Journal.Cursor) -> String { String(decoding: read(cursor), as: UTF8.self) }

    @Test func selectIsOmittedOnlyIfTheWholeAudienceKnowsTheDatabase() {
        let (aof, replica) = (journal.openCursor(for: .aof).cursor, journal.openCursor(for: .replicas).cursor)
        append("a", in: (0, 1))
        append("b", in: (1, 1))
        append("c", for: .aof, in: (2, 2))
        append("d", in: (2, 2))
        journal.forgetDatabase()
        append("e", in: (2, 2))
        #expect(text(aof) == "\(select(0))ab\(select(2))c\(select(2))d\(select(2))e")
        #expect(text(replica) == "\(select(0))ab\(select(2))d\(select(2))e")
    }

    @Test(arguments: 0...3)
    func aBlockIsWrappedOnlyIfItHasSeveralCommands(count: Int) {
        let cursor = journal.openCursor(for: .aof).cursor
        let block = JournalBlock()
        for (command, database) in [("a", 1), ("b", 1), ("c", 2)].prefix(count) {
            let isAdded = add(command, to: block, in: database)
            #expect(isAdded)
        }
        #expect(journal.end == 0)
        block.publish(to: journal, for: .all)
        let (multi, exec) = ("\(select(1))*1\r\n$5\r\nmulti\r\n", "*1\r\n$4\r\nexec\r\n")
        let expected = ["", "\(select(1))a", "\(multi)ab\(exec)", "\(multi)ab\(select(2))c\(exec)"]
        #expect(text(cursor) == expected[count])
        let isAdded = add("late", to: block, in: 0)
        #expect(!isAdded)
    }

    /// Large appends take another path than small ones, and leave segments that are not full.
    @Test(arguments: 1...UInt64(6))
    func splittingACursorGivesEveryByteOnceInWholeAppends(seed: UInt64) {
        var dice = Dice(seed: seed)
        let shared = journal.openCursor(for: .replicas).cursor
        var (stream, ends, taken) = ([UInt8](), Set<Int64>([0]), Int64(0))
        for round in 0..<60 {
            for _ in 0..<dice.below(4) {
                let count = [
                    1 + dice.below(300), 1 + dice.below(30_000), 64 << 10, 192 << 10, 1 + dice.below(400_000),
                ]
                var bytes = [UInt8](repeating: UInt8(dice.below(256)), count: count[dice.below(5)])
                for index in stride(from: 0, to: bytes.count, by: 997) {
                    bytes[index] = UInt8(dice.below(256))
                }
                let isForReplicas = dice.below(4) > 0
                journal.append(bytes.span.raw, for: isForReplicas ? .all : .aof)
                if isForReplicas { stream += bytes }
                ends.insert(Int64(stream.count))
            }
            for _ in 0..<(round == 59 ? 200 : dice.below(3)) {
                let (cursor, offsets) = journal.split(shared, bytesMin: 20_000)
                #expect(offsets.lowerBound == taken && ends.contains(offsets.upperBound))
                #expect(offsets.count >= 20_000 || offsets.upperBound == journal.offset)
                #expect((cursor == nil) == offsets.isEmpty)
                taken = offsets.upperBound
                guard let cursor else { continue }
                let isEqual =
                    read(cursor, bytesMax: offsets.count)
                    == Array(stream[Int(offsets.lowerBound)..<Int(taken)])
                #expect(isEqual)
                journal.close(cursor)
            }
        }
        #expect(taken == journal.offset && journal.lag(of: shared) == 0)
        journal.close(shared)
        #expect(journal.memoryBytes <= 64 << 10)
    }

    @Test func memoryIsFreedWhenTheLastCursorCloses() {
        let cursor = journal.openCursor(for: .aof).cursor
        append(String(repeating: "x", count: 1 << 20), in: (0, 0))
        #expect(journal.memoryBytes > 1 << 20 && journal.lag(of: cursor) > 1 << 20)
        journal.close(cursor)
        #expect(journal.memoryBytes <= 64 << 10 && journal.slowestPosition == nil)
    }

    /// As a replica with an AOF does: each batch once for the AOF, which reads it at once, and once as it was received.
    @Test(arguments: [300, 20_000, 400_000])
    func aBacklogBesideAnAOFTakesItsSizeOnce(batchBytes: Int) throws {
        let backlog = 4 << 20
        var (dice, stream, ends) = (Dice(seed: 1), [UInt8](), Set<Int64>())
        let noise = (0..<batchBytes).map { _ in UInt8(dice.below(256)) }
        let aof = journal.openCursor(for: .aof).cursor
        journal.setBacklog(bytes: backlog)
        while stream.count < 3 * backlog {
            let batch = Array(noise[dice.below(batchBytes / 2)...])
            journal.append(noise.span.raw, for: .aof)
            let count = read(aof).count
            try #require(count == batchBytes)
            journal.append(batch.span.raw, for: .replicas)
            stream += batch
            ends.insert(Int64(stream.count))
        }
        // The journal keeps a megabyte ready for its writers.
        #expect(journal.memoryBytes < backlog * 5 / 4 + (1 << 20))
        let start = stream.count - backlog
        let whole = try #require(journal.openCursor(atOffset: Int64(start)))
        let (found, expected) = (read(whole), Array(stream[start...]))
        let isSame = found.span.raw.isEqual(to: expected.span.raw)
        #expect(isSame)

        let shared = try #require(journal.openCursor(atOffset: Int64(start)))
        var taken = Int64(start)
        while case (let cursor?, let offsets) = journal.split(shared, bytesMin: 30_000) {
            let (frame, expected) = (
                read(cursor, bytesMax: offsets.count), Array(stream[Int(taken)..<Int(offsets.upperBound)])
            )
            let isSame = frame.span.raw.isEqual(to: expected.span.raw)
            try #require(isSame && offsets.lowerBound == taken && ends.contains(offsets.upperBound))
            taken = offsets.upperBound
            journal.close(cursor)
        }
        #expect(taken == Int64(stream.count))
    }

    @Test func writesThatNoReplicaGetsDoNotPileUpBehindTheBacklog() throws {
        let (aof, batch) = (journal.openCursor(for: .aof).cursor, [UInt8](repeating: 1, count: 50_000))
        journal.setBacklog(bytes: 1 << 20)
        append("kept", for: .replicas, in: (0, 0))
        for _ in 0..<200 {
            journal.append(batch.span.raw, for: .aof)
            _ = read(aof)
        }
        #expect(journal.memoryBytes < 2 << 20)
        #expect(text(try #require(journal.openCursor(atOffset: 0))) == select(0) + "kept")
    }

    /// The model keeps every cursor's unread bytes, and the replicas' whole stream since the last restart.
    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func randomOperationsMatchAModel(seed: UInt64) throws {
        var dice = Dice(seed: seed)
        let noise = (0..<997).map { _ in UInt8(dice.below(256)) }
        var readers: [(cursor: Journal.Cursor, audience: Journal.Audience, unread: [UInt8])] = []
        var history: [UInt8] = []
        var (firstOffset, end, endForAOF): (Int64, Int64, Int64) = (0, 0, 0)
        let backlog = [0, 1000, 200_000][dice.below(3)]
        let audiences: [Journal.Audience] = seed % 2 == 0 ? [.all, .replicas] : [.all, .replicas, .aof]
        journal.setBacklog(bytes: backlog)
        for _ in 0..<400 {
            switch dice.below(20) {
            case 0..<9:
                var bytes: [UInt8] = []
                for _ in 0...(dice.below(5) == 0 ? dice.below(200) : 0) { bytes += noise[dice.below(997)...] }
                let audience = audiences[dice.below(audiences.count)]
                journal.append(bytes.span.raw, for: audience)
                end += Int64(bytes.count)
                if audience.contains(.aof) { endForAOF = end }
                if audience.contains(.replicas) { history += bytes }
                for index in readers.indices where audience.contains(readers[index].audience) {
                    readers[index].unread += bytes
                }
            case 9..<15 where !readers.isEmpty:
                let (index, most) = (dice.below(readers.count), 1 + dice.below(150_000))
                let expected = Array(readers[index].unread.prefix(most))
                let found = read(readers[index].cursor, bytesMax: most)
                let isSame = found.span.raw.isEqual(to: expected.span.raw)
                try #require(isSame)
                readers[index].unread.removeFirst(found.count)
            case 15:
                let audience: Journal.Audience = dice.below(2) == 0 ? .aof : .replicas
                readers.append((journal.openCursor(for: audience).cursor, audience, []))
            case 16:
                let behind = dice.below(min(history.count, 300_000) + 1)
                let offset = journal.offset - Int64(behind)
                let cursor = journal.openCursor(atOffset: offset)
                #expect((cursor != nil) == journal.backlog.contains(offset))
                if behind <= backlog { #expect(cursor != nil) }
                if let cursor {
                    readers.append((cursor, .replicas, Array(history[(history.count - behind)...])))
                }
            case 17...18 where !readers.isEmpty:
                journal.close(readers.remove(at: dice.below(readers.count)).cursor)
            case 19 where dice.below(4) == 0:
                for reader in readers where reader.audience == .replicas { journal.close(reader.cursor) }
                readers.removeAll { $0.audience == .replicas }
                (history, firstOffset) = ([], Int64(dice.below(1_000_000)))
                journal.restart(atOffset: firstOffset)
            default:
                #expect(journal.openCursor(atOffset: journal.offset + 1) == nil)
                #expect(journal.openCursor(atOffset: firstOffset - 1) == nil)
            }
            try #require(journal.offset == firstOffset + Int64(history.count))
            try #require(journal.end == end && journal.endForAOF == endForAOF)
        }
    }
}
