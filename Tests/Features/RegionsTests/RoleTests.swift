import ClusterProtocol
import Commands
import Configuration
import Hooks
import Journal
import Keyspace
import Links
import Logging
import Reactor
import SimulatedIO
import Testing
import Wire

@testable import Regions

/// The two cores of a node in region `west`. Mail and file writes happen when the test says so.
private final class TwoCores {
    let disk = SimulatedDisk()
    let context: RegionContext
    var cores: [RegionState]
    var mail: [(core: Int, message: RegionMessage)] = []
    var fileWrites: [@Sendable () -> RegionMessage] = []
    var replies: [String] = []
    var links = Links()

    init(mode: String) throws {
        var store = SettingsStore()
        store.assume("region", "west")
        store.assume("region-peer", "east 127.0.0.1 7000")
        store.assume("region-mode", mode)
        store.assume("dir", ".")
        let context = try #require(try RegionContext.open(Settings(store), disk: disk))
        let (journal, logger) = (Journal(), Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        self.context = context
        cores = (0..<2).map {
            RegionState(
                context, core: CoreID($0), coreCount: 2, runID: "run", journal: journal, logger: logger,
                now: UnixMillis(rawValue: 0))
        }
    }

    var file: String? {
        (try? disk.read(context.path, from: 0, count: disk.size(context.path))).map {
            String(decoding: $0, as: UTF8.self)
        }
    }

    private static func request(_ words: [String]) -> RequestCopy {
        var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
        for word in words {
            ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
            bytes += word.utf8
        }
        return RequestCopy(bytes: bytes, ranges: ranges)
    }

    func send(_ command: SubcommandID, _ words: [String], on core: Int, client: UInt64 = 1) {
        let request = Self.request(["REGION", ""] + words)
        var reply = ReplyWriter()
        let outcome = cores[core].perform(
            command, request.arguments, as: .primary, now: UnixMillis(rawValue: 0), reply: &reply)
        if outcome.needsFirstCore {
            cores[core].ask(
                outcome, client: client, pending: PendingReply(client: .none, ticket: 0, version: .v2))
        } else {
            replies.append(String(decoding: reply.buffer.bytes.copied(), as: UTF8.self))
        }
        takeActions(of: core)
    }

    /// A greeting from `east`, which says that it is active.
    func hello(epoch: Int = 0, claims: Bool, on core: Int, client: UInt64 = 1) {
        let words =
            ["east", "west", "\(epoch)", "east", "0", "", "node", "0"] + (claims ? ["0", "16383"] : [])
        send(.regionHello, words, on: core, client: client)
    }

    func refusal(on core: Int, link: UInt64? = nil) -> String? {
        let request = Self.request(["SET", "key", "value"])
        let sender = RegionSender(id: link ?? 99, isLink: link != nil)
        return cores[core].refusal(of: .set, request.arguments, from: sender).map {
            String($0.prefix { $0 != " " })
        }
    }

    func tick(atMillis millis: UInt64) {
        let moment = Moment(now: UnixMillis(rawValue: 0), instant: Instant(nanoseconds: millis * 1_000_000))
        cores[0].beginTurn(at: moment.instant)
        cores[0].driveLinks(upTo: 0, over: &links, login: ReplicationSettings(), usesTLS: false, at: moment)
        takeActions(of: 0)
        deliverMail()
    }

    func deliverMail(until isDone: () -> Bool = { false }) {
        while !mail.isEmpty, !isDone() {
            let (core, message) = mail.removeFirst()
            cores[core].receive(message)
            takeActions(of: core)
        }
    }

    func finishFileWrite() {
        mail.append((0, fileWrites.removeFirst()()))
        deliverMail()
    }

    private func takeActions(of core: Int) {
        while let action = cores[core].actions.next() {
            switch action {
            case .reply(_, let bytes): replies.append(String(decoding: bytes, as: UTF8.self))
            case .send(let message, let recipient): mail.append((recipient.index, message))
            case .broadcast(let message): mail += [(0, message), (1, message)]
            case .step(let step):
                for message in [step.prepare, step.onEachCore].compactMap(\.self) {
                    mail += [(0, message), (1, message)]
                }
                if let message = step.finish { mail.append((core, message)) }
            case .runBlocking(_, let work): fileWrites.append(work)
            case .request: break
            default: Issue.record("a region asks for nothing else")
            }
        }
    }
}

@Suite struct RegionRoleTests {
    @Test func activationTakesEffectAndRepliesOnceTheFileIsWritten() throws {
        let node = try TwoCores(mode: "passive")
        node.send(.regionActivate, ["east", "1"], on: 1)
        node.deliverMail()
        #expect(node.replies.isEmpty && node.file == nil && node.cores.allSatisfy { $0.view.role.epoch == 0 })
        node.finishFileWrite()
        #expect(node.replies == ["+OK\r\n"] && node.file == "coronet-region 1\n1 east\n")
        #expect(node.cores.allSatisfy { $0.writeRefusal?.hasSuffix("the active region, east") == true })
    }

    @Test func aFailedWriteLeavesTheRole() throws {
        let node = try TwoCores(mode: "passive")
        node.send(.regionActivate, ["west", "1"], on: 1)
        node.deliverMail()
        node.mail.append((0, .roleFileWritten(.notFound)))
        node.deliverMail()
        #expect(node.replies.count == 1 && node.replies[0].hasPrefix("-ERR cannot write "))
        #expect(node.refusal(on: 0) == "READONLY" && node.refusal(on: 1) == "READONLY")
    }

    @Test func anOlderEpochNeverReplacesANewerOneInTheFile() throws {
        let node = try TwoCores(mode: "passive")
        node.send(.regionActivate, ["west", "6"], on: 0)
        node.hello(epoch: 5, claims: false, on: 1)
        node.send(.regionActivate, ["east", "4"], on: 1)
        node.deliverMail()
        node.finishFileWrite()
        #expect(node.fileWrites.isEmpty && node.file == "coronet-region 1\n6 west\n")
        #expect(node.replies.count == 3 && node.replies.contains("-ERR the epoch must be above 6\r\n"))
    }

    @Test func aLinkIsWelcomedOnceNoCoreAdmitsItsPredecessor() throws {
        let node = try TwoCores(mode: "passive")
        node.hello(claims: true, on: 1, client: 1)
        node.deliverMail()
        #expect(node.replies.count == 1 && node.refusal(on: 1, link: 1) == nil)
        node.hello(claims: true, on: 0, client: 2)
        node.deliverMail { node.replies.count == 2 }
        #expect(node.replies.count == 2 && node.refusal(on: 1, link: 1) == "FENCED")
        #expect(node.refusal(on: 0, link: 2) == nil && node.refusal(on: 0) == "READONLY")
    }

    @Test func aHeartbeatIsAnsweredByItsOwnCore() throws {
        let node = try TwoCores(mode: "passive")
        node.hello(claims: true, on: 1)
        node.deliverMail()
        node.hello(claims: false, on: 1)
        #expect(node.replies.count == 2 && node.replies[0] == node.replies[1])
    }

    @Test func aPromotionFencesAllLinks() throws {
        let node = try TwoCores(mode: "passive")
        node.hello(claims: true, on: 1)
        node.send(.regionActivate, ["west", "1"], on: 0)
        node.deliverMail()
        node.finishFileWrite()
        #expect(node.refusal(on: 1, link: 1) == "FENCED")
    }

    @Test(arguments: [false, true]) func theStartWaitsForADemotionThatIsBeingWritten(isDemoted: Bool) throws {
        let node = try TwoCores(mode: "active")
        node.tick(atMillis: 1)
        #expect(node.refusal(on: 1) == "LOADING")
        if isDemoted {
            node.mail.append((0, .change(.heard(RegionRole(epoch: 1, active: "east"), from: "east"))))
        }
        node.deliverMail()
        node.tick(atMillis: 4000)
        #expect(node.refusal(on: 1) == (isDemoted ? "LOADING" : nil))
        guard isDemoted else { return }
        node.finishFileWrite()
        #expect(node.refusal(on: 1) == "READONLY")
    }
}
