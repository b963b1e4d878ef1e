import Hooks
import Reactor
import TestSupport
import Testing
import Wire

@testable import CacheTables
@testable import Caching

struct BroadcastTests {
    private func keys(in notices: [Notice]) -> [ClientAddress: Set<[UInt8]>] {
        #expect(notices.allSatisfy { notice in notice.clients.allSatisfy { $0.core == notice.core } })
        return Dictionary(notices.flatMap { notice in notice.clients.map { ($0, Set(notice.keys.keys)) } }) {
            $0.union($1)
        }
    }

    @Test func aBorrowedShardKeepsWhatIsForAListenerUnknownHere() throws {
        var (table, borrowed) = (TrackingTable(), TrackingTable())
        let clients = (0..<3).map { ClientAddress(core: 0, connection: $0) }
        let options = try TrackingOptions.parse(["on", "bcast"].map { Array($0.utf8) }, current: nil)
        for client in clients.dropLast() { table.setOptions(options, of: client) }
        for client in clients.dropFirst() { borrowed.setOptions(options, of: client) }
        let key = Array("key".utf8)
        borrowed.noteChange(of: key.span.raw, hash: 1, by: nil)
        table.adoptBroadcasts(of: &borrowed)
        let told = [keys(in: table.takeInvalidations()), keys(in: borrowed.takeInvalidations())]
        #expect(told == [[:], [clients[1]: [key], clients[2]: [key]]])
    }

    /// Beside a model that keeps a set of keys for each listener. Long keys overflow the logs, and many listeners have many prefixes.
    @Test(arguments: [2, 5, 30], [0, 20_000])
    func eachListenerIsToldItsKeysAndNoOthers(listeners: Int, padding: Int) throws {
        var dice = Dice(seed: UInt64(listeners + padding))
        func roll(_ count: Int) -> Int { Int.random(in: 0..<count, using: &dice) }
        func name(_ length: Int) -> [UInt8] { (0..<length).map { _ in UInt8(97 + roll(3)) } }
        var (table, borrowed) = (TrackingTable(), TrackingTable())
        var options: [ClientAddress: TrackingOptions] = [:]
        var owed: [ClientAddress: Set<[UInt8]>] = [:]
        var isOwedByOthers: Set<ClientAddress> = []
        var client = ClientAddress(core: 0, connection: 0)
        for _ in 0..<(padding == 0 ? 6000 : 600) {
            let number = roll(listeners)
            if roll(2) == 0 { client = ClientAddress(core: number % 2, connection: UInt64(number)) }
            switch roll(50) {
            case 0:
                let told = keys(in: table.takeInvalidations())
                let hasNews = table.hasNews
                try #require(told == owed && !hasNews)
                (owed, isOwedByOthers) = ([:], [])
            case 1..<5:
                let length = roll(3)
                let prefixes = Set([name(length), name(length)]).flatMap { [Array("prefix".utf8), $0] }
                let words = ["on", "bcast", "noloop"].dropLast(roll(2)).map { Array($0.utf8) }
                options[client] =
                    roll(5) == 0 ? nil : try TrackingOptions.parse(words + prefixes, current: nil)
                table.setOptions(options[client], of: client)
                borrowed.setOptions(options[client], of: client)
            case 5..<18:
                let gathersOwn = roll(2) == 0
                let told = table.takeInvalidations(of: client, gathersOwn: gathersOwn)
                if isOwedByOthers.remove(client) == nil, gathersOwn, told == nil { continue }
                let expected = owed.removeValue(forKey: client)
                try #require(told.map { Set($0.keys) } == expected)
            default:
                let key = name(roll(4)) + [UInt8](repeating: 0, count: padding)
                let author = roll(8) == 0 ? nil : client
                if roll(3) == 0 {
                    borrowed.noteChange(of: key.span.raw, hash: 1, by: author)
                    table.adoptBroadcasts(of: &borrowed)
                } else {
                    table.noteChange(of: key.span.raw, hash: 1, by: author)
                }
                for (listener, own) in options where own.prefixes.contains(where: key.starts(with:)) {
                    if listener != author { isOwedByOthers.insert(listener) }
                    if listener != author || !own.skipsOwnWrites { owed[listener, default: []].insert(key) }
                }
            }
        }
    }

    @Test func aKeyThatAllListenersWriteIsNamedOnce() throws {
        var table = TrackingTable()
        let clients = (0..<10).map { ClientAddress(core: 0, connection: $0) }
        let options = try TrackingOptions.parse(["on", "bcast"].map { Array($0.utf8) }, current: nil)
        for client in clients { table.setOptions(options, of: client) }
        let key = Array("hot".utf8)
        for client in clients + clients {
            _ = table.takeInvalidations(of: client, gathersOwn: false)
            table.noteChange(of: key.span.raw, hash: 1, by: client)
        }
        let told = table.takeInvalidations().map(\.keys.keys)
        #expect(told == clients.map { _ in [key] })
    }

    @Test(arguments: [0, 1, 9, 10, 99, 100, 100_000])
    func aKeyIsWrittenAsABulkString(length: Int) {
        let key = String(repeating: "k", count: length)
        var writer = ReplyWriter(version: .v3)
        _ = Invalidation(keys: [Array(key.utf8)]).write(to: &writer)
        let text = writer.buffer.bytes.copied()
        #expect(text == Array(">2\r\n$10\r\ninvalidate\r\n*1\r\n$\(length)\r\n\(key)\r\n".utf8))
    }

    @Test func keysThatCollideAreNeitherLostNorSentEarly() {
        let names = (0...).lazy.map { Array("\($0)".utf8) }
        let keys = Array(names.filter { (key: [UInt8]) in key.span.raw.quickHash >> 23 == 0 }.prefix(80))
        var unanswered = UnansweredKeys()
        var writer = ReplyWriter(version: .v3)
        for key in keys { unanswered.insert(key.span.raw) }
        let (now, later) = unanswered.split(Invalidation(keys: keys))
        let messages = later.write(to: &writer)
        #expect(now.isEmpty && later.keys == keys && messages == keys.count)
    }

    /// A write every so many microseconds, for a tenth of a second.
    @Test(arguments: [(1, 20, 530...535), (8, 20, 100...106), (500, 100, 100...100), (8, 2000, 50...50)])
    func sendsAreFewAndNoneWaitsLong(listeners: Int, micros: Int, expected: ClosedRange<Int>) {
        var (pacing, rounds) = (BroadcastPacing(), 0)
        for time in stride(from: 0, to: 100_000, by: micros) {
            let now = Instant(nanoseconds: UInt64(1_000_000 + time) * 1000)
            for slot in 0..<listeners { pacing.add(ClientID(slot: UInt32(slot), generation: 1)) }
            let due = pacing.takeDue(at: now)
            if !due.isEmpty { rounds += 1 }
            #expect(
                due.count == listeners
                    || time > 0 && pacing.deadline.map { $0 <= now.advanced(byMillis: 1) } == true)
        }
        #expect(expected.contains(rounds))
    }
}
