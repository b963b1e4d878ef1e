import TestSupport
import Testing

@testable import FollowPostgres

private func number(_ value: UInt64, _ length: Int) -> [UInt8] {
    (0..<length).reversed().map { UInt8(truncatingIfNeeded: value >> UInt64(8 * $0)) }
}

private func message(_ kind: String, _ parts: [UInt8]...) -> [UInt8] {
    Array("w".utf8) + [UInt8](repeating: 0, count: 24) + kind.utf8 + parts.joined()
}

/// `-` stands for NULL, and `?` for an unchanged TOASTed value.
private func row(_ kind: String, _ values: String...) -> [UInt8] {
    let fields = values.flatMap { value -> [UInt8] in
        if value == "-" || value == "?" { return [UInt8(ascii: value == "-" ? "n" : "u")] }
        return [UInt8(ascii: "t")] + number(UInt64(value.utf8.count), 4) + value.utf8
    }
    return kind.utf8 + number(UInt64(values.count), 2) + fields
}

private let table = number(7, 4)
private let begin = message("B", number(90, 8), number(0, 8), number(500, 4))
private let commit = message("C", [0], number(90, 8), number(99, 8), number(0, 8))
private let truncate = message("T", number(1, 4), [0], table)

private func keepalive(_ position: UInt64) -> [UInt8] { "k".utf8 + number(position, 8) + number(0, 9) }

/// A column whose name is in upper case is no part of the replica identity.
private func relation(_ columns: String...) -> [UInt8] {
    let described = columns.flatMap { name -> [UInt8] in
        let flags: [UInt8] = [name == name.lowercased() ? 1 : 0]
        return flags + Array((name.lowercased() + "\0").utf8) + number(0, 8)
    }
    return message("R", table, Array("public\0t\0f".utf8), number(UInt64(columns.count), 2), described)
}

extension ChangeMapper {
    fileprivate mutating func take(_ messages: [UInt8]...) throws {
        let rules = [try Rule(.key, "t=p:{id}"), try Rule(.tag, "t=c:{c}")]
        for bytes in messages { try take(StreamMessage(bytes)) { _ in rules } }
    }

    fileprivate mutating func takeNames() -> String {
        let batch = takeBatch()
        return (batch.keys.union(batch.tags).map(text) + batch.sweeps.map { text($0.pattern) }).sorted()
            .joined(separator: " ")
    }
}

@Suite struct ChangeTests {
    private static let cases: [(relation: [UInt8], change: [UInt8], names: String)] = [
        (relation("id", "c"), message("I", table, row("N", "1", "2")), "c:2 p:1"),
        (relation("c", "X", "id"), message("I", table, row("N", "-", "?", "")), "p:"),
        (relation("id", "c"), message("U", table, row("N", "1", "2")), "c:2 p:1"),
        (relation("id", "c"), message("U", table, row("K", "1", "2"), row("N", "3", "4")), "c:2 c:4 p:1 p:3"),
        (relation("id", "c"), message("U", table, row("O", "1", "2"), row("N", "3", "?")), "c:2 p:1 p:3"),
        (relation("id", "c"), message("D", table, row("O", "1", "2")), "c:2 p:1"),
        (relation("id", "c"), truncate, "c:* p:*"),
        (relation("id", "C"), message("I", table, row("N", "1", "2")), "c:2 p:1"),
        // Where a name cannot be known, the whole rule goes.
        (relation("id", "c"), message("U", table, row("N", "1", "?")), "c:* p:1"),
        (relation("id", "C"), message("U", table, row("N", "1", "2")), "c:* p:1"),
        (relation("id", "C"), message("D", table, row("K", "1", "-")), "c:* p:1"),
        (relation("id"), message("I", table, row("N", "1")), "c:* p:1"),
        (
            relation("id", "c"), message("I", table, row("N", String(repeating: "x", count: 70000), "2")),
            "c:2 p:*"
        ),
    ]

    @Test func whatAChangeInvalidates() throws {
        for (relation, change, names) in Self.cases {
            var mapper = ChangeMapper(from: LSN(0))
            try mapper.take(begin, relation, change, commit)
            #expect(mapper.batch.transactions == [.init(id: 500, commit: LSN(90))])
            #expect(mapper.takeNames() == names)
        }
    }

    @Test func thePositionMovesOnlyBetweenTransactions() throws {
        var mapper = ChangeMapper(from: LSN(10))
        try mapper.take(keepalive(5), begin, keepalive(95))
        #expect(mapper.position == LSN(10))
        try mapper.take(commit)
        #expect(mapper.position == LSN(99))
        try mapper.take(keepalive(120))
        #expect(mapper.position == LSN(120))
    }

    @Test func aLargeTransactionComesInBatchesThatEachNameIt() throws {
        var mapper = ChangeMapper(from: LSN(0))
        try mapper.take(begin, relation("id", "c"))
        for id in 0..<Batch.namesMax { try mapper.take(message("I", table, row("N", "\(id)", "-"))) }
        #expect(mapper.batch.isFull)
        _ = mapper.takeBatch()
        try mapper.take(truncate)
        #expect(mapper.batch.transactions.map(\.id) == [500])
        _ = mapper.takeBatch()
        try mapper.take(truncate, commit)
        #expect(mapper.takeNames() == "")
        try mapper.take(begin, truncate)
        #expect(mapper.takeNames() == "c:* p:*")
    }

    @Test func damagedMessagesAreErrorsAndNeverTrap() throws {
        var dice = Dice(seed: 1)
        for whole in [begin, keepalive(1)] + Self.cases.dropLast().flatMap({ [$0.relation, $0.change] }) {
            for length in whole.indices {
                #expect(throws: FollowError.self) { try StreamMessage(Array(whole[..<length])) }
                var (damaged, mapper) = (whole, ChangeMapper(from: LSN(0)))
                damaged[length] = UInt8(dice.below(256))
                try mapper.take(begin, relation("id", "c"))
                // Either outcome is right.
                try? mapper.take(damaged)
            }
        }
        var mapper = ChangeMapper(from: LSN(0))
        #expect(throws: FollowError.self) { try mapper.take(begin, truncate) }
    }

    @Test func visibilityAcrossTheWraparoundOfIDs() throws {
        let snapshot = try TransactionSnapshot(parsing: "4294967290:4294967301:4294967290,4294967299")
        let ids: [UInt32] = [4_294_967_289, 4_294_967_290, 4_294_967_295, 3, 4, 5, 6]
        #expect(ids.map(snapshot.shows) == [true, false, true, false, true, false, false])
        #expect(throws: FollowError.self) { try TransactionSnapshot(parsing: "1:x:") }
    }
}
