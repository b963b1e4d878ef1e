import Access
import Hooks
import Keyspace
import Testing
import Wire

@testable import Admin

/// CLIENT and HELLO, on plain values.
struct ClientTests {
    private func client(_ id: UInt64, _ kind: ClientKind = .normal, ageSeconds: Int64 = 0) -> ClientTraits {
        ClientTraits(
            id: id, kind: kind, userID: kind == .master ? nil : 0, ageSeconds: ageSeconds,
            socket: ClientSocket(descriptor: -1, isUnix: false))
    }

    private func filter(_ line: String) -> (value: ClientFilter?, reply: String) {
        parse(line) { ClientFilter($0, userID: { UserTable()[$0]?.id }, reply: &$1) }
    }

    @Test func killMeansClientsThatMatchEveryFilter() throws {
        let old = try #require(filter("client kill type pubsub maxage 5").value)
        #expect(old.matches(client(1, .pubsub, ageSeconds: 5)) && old.sparesAsker)
        #expect(!old.matches(client(1, .pubsub, ageSeconds: 4)) && !old.matches(client(1, ageSeconds: 5)))
        let byUser = try #require(filter("client kill user default").value)
        #expect(byUser.matches(client(1)) && !byUser.matches(client(1, .master)))
        let byAddress = try #require(filter("client kill 127.0.0.1:1").value)
        #expect(!byAddress.sparesAsker)
        #expect(written { byAddress.write(killed: 0, to: &$0) } == "-ERR No such client\r\n")
        #expect(filter("client kill user nobody").reply == "-ERR No such user 'nobody'\r\n")
    }

    @Test func aChangedKeyIsShownOnlyIfItIsStillWatched() throws {
        let all = try #require(filter("client list").value)
        typealias Listing = ClientListing<Int>
        let lines = [3, 1, 2].map { Listing.Line(ClientInfo(client($0)), watched: $0 == 1 ? [] : [0]) }
        var answers = [[Listing(lines: lines)]]
        if case .hasChangedKey(let asked) = Listing.question(after: answers) {
            #expect(asked.map(\.id) == [3, 2])
        } else {
            Issue.record("the owners are not asked")
        }
        answers.append([Listing(ids: [2, 3])])
        #expect(Listing.question(after: answers) != nil)
        answers.append([Listing(ids: [3])])
        #expect(Listing.question(after: answers) == nil)
        let text = written { Listing.write(answers, of: all, to: &$0) }
        #expect(
            text.split(separator: " ").filter { $0.hasPrefix("flags=") } == ["flags=N", "flags=N", "flags=d"])
    }

    @Test func outputIsDividedAsRedisStoresIt() {
        var info = ClientInfo(client(1))
        (info.output, info.states) = ((40 << 10, 0), [.noEvict, .blocked, .monitor])
        #expect(
            info.description.contains("obl=16384 oll=2 omem=24576") && info.description.contains("flags=Obe ")
        )
    }

    @Test func helloWithAnInvalidOptionIsRefused() {
        let hello = parse("hello 3 setname me what shared") { arguments, _ in HelloCommand(arguments) }.value
        #expect(hello.refusal == Array("-ERR Syntax error in HELLO option 'what'\r\n".utf8))
    }

    @Test func aPauseEndsAtTheLastMomentAtTheLatest() {
        let pause = parse("client pause \(Int64.max) write") {
            ClientPause($0, at: UnixMillis(rawValue: 9), reply: &$1)
        }.value
        #expect(pause?.until.rawValue == .max && pause?.holdsOnlyWrites == true)
    }
}

extension ClientFilter {
    fileprivate func matches(_ client: ClientTraits) -> Bool { matches(client) { ClientInfo(client) } }
}
