import ReplicationProtocol
import Testing
import Wire

private func id(_ letter: Character) -> String { String(repeating: letter, count: 40) }

/// `at("b", 9, from: ("a", 5))` has offset 9 under ID b, which left ID a at offset 5.
private func at(_ letter: Character, _ offset: Int64, from: (Character, Int64)..., isExact: Bool = false)
    -> HistoryPosition
{
    HistoryPosition(
        id: id(letter), offset: offset, ancestors: from.map { .init(id: id($0.0), offset: $0.1) },
        isExact: isExact)
}

private func file(_ position: HistoryPosition?, keys: Bool = true) -> DataCopy {
    DataCopy(source: .file, hasKeys: keys, position: position)
}

private func live(_ position: HistoryPosition, keys: Bool = true) -> DataCopy {
    DataCopy(source: .memory, hasKeys: keys, position: position)
}

private func durable(_ position: HistoryPosition?) -> DataCopy {
    DataCopy(source: .syncedFile, hasKeys: true, position: position)
}

struct BestCopyTests {
    private static let examples: [(primary: DataCopy, replica: DataCopy?, row: BestCopy, replicaWins: Bool)] =
        [
            (file(nil, keys: false), nil, .replicaHasNoCopy, false),
            (file(at("a", 5)), live(at("a", 9), keys: false), .onlyPrimaryHasKeys, false),
            (file(at("a", 9)), live(at("a", 5)), .primaryIsNewer, false),
            (file(at("a", 9), keys: false), live(at("a", 5)), .primaryIsNewer, false),
            (file(at("c", 7, from: ("b", 6), ("a", 5))), live(at("a", 5)), .primaryIsNewer, false),
            (file(at("b", 7, from: ("a", 5))), live(at("a", 9)), .primaryIsNewer, false),
            (file(at("a", 9)), live(HistoryPosition(id: "", offset: 5)), .primaryIsNewer, false),
            (file(at("a", 5, isExact: true)), live(at("a", 9)), .replicaIsNewer, true),
            (durable(at("a", 5)), file(at("a", 9)), .replicaIsNewer, true),
            (file(at("a", 99)), live(at("b", 9, from: ("a", 5))), .replicaIsNewer, true),
            (file(at("a", 5)), live(HistoryPosition(id: "", offset: 9)), .replicaIsNewer, true),
            (file(at("a", 5, isExact: true)), live(at("a", 5)), .equalAndPrimaryIsIntact, false),
            (durable(at("a", 5)), live(at("a", 5)), .equalAndPrimaryIsIntact, false),
            (file(at("a", 5)), live(at("a", 5)), .equalAfterCrash, true),
            (file(nil, keys: false), file(nil), .primaryIsEmpty, true),
            (file(at("c", 99), keys: false), file(at("a", 5)), .primaryIsEmpty, true),
            (durable(nil), live(at("a", 5)), .primaryIsDurable, false),
            (file(at("c", 99, isExact: true)), live(at("a", 5)), .replicaWasInSync, true),
            (file(at("c", 99, from: ("a", 1))), live(at("b", 5, from: ("a", 2))), .replicaWasInSync, true),
            (file(nil), file(at("a", 5)), .bothFromFiles, false),
        ]

    @Test func everyRowDecidesItsExamples() {
        for example in Self.examples {
            let row = BestCopy(primary: example.primary, replica: example.replica)
            #expect(row == example.row && row.replicaWins == example.replicaWins, "\(example)")
            #expect(DataCopy(example.primary.text) == example.primary)
        }
        #expect(Set(Self.examples.map(\.row)) == Set(BestCopy.allCases))
    }

    @Test func eachRefusalCoversItsRelations() {
        let refused = FullSyncRefusal.allCases.map { refusal in
            HistoryPosition.Relation.allCases.filter { refusal.reason(against: $0) != nil }
        }
        #expect(refused == [[], [.unrelated], [.behind, .branched, .diverged, .unrelated]])
    }

    @Test func onlyTheLatestAncestorCanBeResumedAndTheListIsBounded() {
        var history = ReplicationHistory(id: id("a"))
        history.branch(to: id("b"), at: 5)
        #expect(history.contains(id: id("a"), offset: 5) && !history.contains(id: id("a"), offset: 6))
        history.leave(for: id("c"), at: 7)
        #expect(!history.contains(id: id("b"), offset: 7) && history.ancestors.map(\.offset) == [7, 5])
        for _ in 0..<50 { history.branch(to: ReplicationHistory.randomID(), at: .max / 2) }
        let position = HistoryPosition(id: history.id, offset: .max / 2, ancestors: history.ancestors)
        // Redis reads annotations of up to 1024 bytes.
        #expect(history.ancestors.count == HistoryPosition.ancestorsMax && position.text.utf8.count < 1000)
    }
}

struct SavedPositionTests {
    private func fields(_ saved: SavedPosition) -> [String: String] {
        Dictionary(uniqueKeysWithValues: saved.auxiliaryFields.map { ($0.name, $0.value) })
    }

    @Test(arguments: [true, false])
    func redisGetsOnlyAnExactPosition(isExact: Bool) {
        let saved = SavedPosition(at("b", 9, from: ("a", 5), isExact: isExact), database: 3)
        var written = fields(saved)
        #expect(SavedPosition(auxiliaryFields: written) == saved && (written["repl-id"] != nil) == isExact)
        written["repl-offset"] = "-1"
        #expect(SavedPosition(auxiliaryFields: written) == nil)
    }

    @Test func readsTheFieldsOfRedis() {
        let written = ["repl-id": id("a"), "repl-offset": "7", "repl-stream-db": "2"]
        #expect(
            SavedPosition(auxiliaryFields: written) == SavedPosition(at("a", 7, isExact: true), database: 2))
        #expect(SavedPosition(auxiliaryFields: ["repl-id": "short", "repl-offset": "7"]) == nil)
    }

    @Test(arguments: [(100, false, true), (99, false, false), (100, true, false)])
    func anAOFIsExactOnlyAtAnUntouchedStop(place: Int, hasLaterRecord: Bool, isExact: Bool) {
        var (writer, reader) = (PositionWriter(), PositionReader())
        for offset: Int64 in [6, 9] {
            var line = ByteBuffer()
            writer.note(at("b", offset, from: ("a", 5)), in: &line)
            reader.note(annotation: line.bytes, at: 0)
        }
        var line = ByteBuffer()
        PositionWriter.noteStop(keyCount: 4, database: 0, place: 100, in: &line)
        reader.note(annotation: line.bytes, at: place)
        if hasLaterRecord { reader.noteRecord() }
        #expect(reader.saved?.position == at("b", 9, from: ("a", 5), isExact: isExact))
        #expect(reader.saved?.keyCount == (isExact ? 4 : nil))
    }
}

struct PrimaryCheckTests {
    /// Whether PSYNC is sent after these replies to the check, which arrive byte by byte.
    private func passes(_ check: PrimaryCheck, _ replies: String) -> Bool {
        var introduction = Handshake.Introduction()
        introduction.check = check
        var handshake = Handshake(introduction)
        var input = ByteBuffer()
        var (sent, pending) = (Handshake.firstCommand, Array(replies.utf8)[...])
        while sent[0] != "PSYNC" {
            if ["CLUSTER", "INFO"].contains(sent[0]) || sent.contains("primary-id") {
                guard let byte = pending.popFirst() else { return false }
                input.append([byte])
            } else {
                input.append(Array("+OK\r\n".utf8))
            }
            do {
                if case .send(let next)? = try handshake.next(from: &input) { sent = next }
            } catch {
                return false
            }
        }
        return true
    }

    private func bulk(_ text: String) -> String { "$\(text.utf8.count)\r\n\(text)\r\n" }

    @Test func aClusterReplicaFollowsOnlyItsPrimary() {
        let outcomes = [
            "+OK\r\n", "-ERR option\r\n" + bulk(id("a")), "-ERR option\r\n-NOPERM no\r\n",
            "-WRONGNODE no\r\n", "-ERR option\r\n" + bulk(id("b")),
            "-ERR option\r\n-ERR no cluster support\r\n",
        ].map { passes(PrimaryCheck(nodeID: id("a")), $0) }
        #expect(outcomes == [true, true, true, false, false, false])
    }

    @Test func aStandaloneReplicaReadsThePrimarysHistoryFromInfo() {
        let head = "# Replication\r\nmaster_replid:\(id("c"))\r\nmaster_repl_offset:99\r\n"
        let outcomes = [
            bulk(head + "master_replid2:\(id("a"))\r\nsecond_repl_offset:6\r\n"),
            bulk(head + "master_repl_ancestors:\(id("b"))@7/\(id("a"))@5\r\n"),
            bulk(head + "master_replid2:\(id("a"))\r\nsecond_repl_offset:5\r\n"),
            bulk(head + "master_replid2:\(id("0"))\r\nsecond_repl_offset:-1\r\n"), "-NOPERM no\r\n",
            "$-1\r\n",
        ].map { passes(PrimaryCheck(refusing: .older, own: at("a", 5)), $0) }
        #expect(outcomes == [true, true, false, false, false, false])
    }

    @Test func aPrimaryNeedsTheStreamOnlyUpToTheLastWrite() {
        let info = bulk(
            "master_replid:\(id("c"))\r\nmaster_repl_offset:99\r\nmaster_repl_ancestors:\(id("a"))@5\r\n")
        for own in [at("a", 9), at("b", 9, from: ("a", 7))] {
            let lastWrites: [Int64?] = [4, 5, 6, 8, nil]
            let outcomes = lastWrites.map {
                passes(PrimaryCheck(refusing: .older, own: own, lastWrite: $0), info)
            }
            #expect(outcomes == [true, true, false, false, false])
        }
        #expect(!passes(PrimaryCheck(refusing: .older, own: at("b", 9, from: ("a", 5)), lastWrite: 5), info))
    }
}
