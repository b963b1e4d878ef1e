import Commands
import Configuration
import Hooks
import Journal
import Keyspace
import Links
import Logging
import Reactor
import ReplicationProtocol
import SimulatedIO
import TestSupport
import Wire

@testable import Replication

/// Stands in for Node on the first core: delivers the feature's messages to it, runs its steps at once, and records the rest.
final class TestCore {
    var state: ReplicationState
    var links = Links()
    var shard = makeShard()
    let journal = Journal()

    /// The names of the requests so far, such as `setJournaling`.
    private(set) var requestNames: [String] = []
    private(set) var replies: [String] = []
    private(set) var closed: [ClientID] = []
    private var options: [ClientID: ReplicaOptions] = [:]

    static let primaryID = String(repeating: "a", count: 40)

    init(_ directives: [String: String] = [:], coreCount: Int = 1, isCluster: Bool = false) {
        var store = SettingsStore()
        for (name, value) in directives { store.assume(name, value) }
        state = ReplicationState(
            core: .first, coreCount: coreCount, stripeWidth: isCluster ? 1 : nil,
            tuning: ReplicationTuning(ReplicationSettings(store), maxMemory: 1 << 20),
            shared: SharedReplication(),
            journal: journal, disk: SimulatedDisk(),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        state.inputs.isPersistenceIdle = true
        pass(millis: 10_000)
    }

    func pass(millis: UInt64) {
        state.inputs.moment.instant = state.inputs.moment.instant.advanced(byMillis: millis)
    }

    var conditions: Conditions { state.conditions(at: state.inputs.moment.instant) }
    var info: InfoLines { state.report(at: state.inputs.moment.instant).infoLines }

    func settle() {
        for action in state.actions.takeAll() {
            switch action {
            case .reply(_, let bytes): replies.append(String(decoding: bytes, as: UTF8.self))
            case .close(let client): closed.append(client)
            case .send(let message, .first), .broadcast(let message): deliver(message)
            case .send, .push: break
            case .step(let step): run(step)
            case .runBlocking(_, let work): deliver(work())
            case .setCondition(let conditions, true): state.inputs.conditions.formUnion(conditions)
            case .setCondition(let conditions, false): state.inputs.conditions.subtract(conditions)
            case .request(let request):
                requestNames.append(Mirror(reflecting: request).children.first?.label ?? "\(request)")
                if case .adoptReplica(let replica) = request {
                    state.openFeed(replica)
                    settle()
                }
            }
        }
    }

    func run(_ step: AllShardsAction<ReplicationMessage>) {
        for case let message? in [step.prepare, step.onEachCore, step.finish] { deliver(message) }
    }

    private func deliver(_ message: ReplicationMessage) {
        state.receive(message, links: &links, shard: &shard)
        settle()
    }

    /// Replication's share of some turns.
    func turn(_ count: Int = 1, applied: ApplyOutcome? = nil) {
        for number in 0..<count {
            state.tick()
            state.advanceLink(applied: number == 0 ? applied : nil, &links)
            settle()
            while state.canContinueBatch {
                state.continueBatch(&links)
                settle()
            }
            state.concludeLink(&links)
            state.coordinate(&links)
            settle()
            state.settleWaits(by: state.offsetsAwaitingAck())
            settle()
        }
    }

    /// Runs a command of a client. Returns its reply, unless that comes later.
    @discardableResult
    func command(_ words: String..., from id: ClientID = client(1)) -> String {
        var (bytes, ranges): ([UInt8], [ArgumentRange]) = ([], [])
        for word in words {
            ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
            bytes += word.utf8
        }
        let request = RequestCopy(bytes: bytes, ranges: ranges)
        guard let command = CommandTable.find(request.arguments[0]) else { return "unknown" }
        var client = ReplicationClient(id: id, number: UInt64(id.slot))
        var reply = ReplyWriter(version: .v2)
        client.options = options[id] ?? ReplicaOptions()
        let pending = PendingReply(client: id, ticket: 0, version: .v2)
        do throws(ReplicationError) {
            switch try state.perform(command, request.arguments, for: client, reply: &reply) {
            case .configured(let new): options[id] = new
            case .submit(let command): state.submit(command, for: pending)
            case .sync(let sync): state.requestSync(sync, for: client, peerHost: "127.0.0.1", reply: pending)
            case .wait(let wait):
                if let count = state.answerAtOnce(wait, offset: journal.offset) {
                    reply.integer(count)
                } else {
                    state.beginWait(wait, offset: journal.offset, reply: pending)
                }
            case .done, .joinedReplica, .checkNodeID, .role: break
            }
        } catch {
            reply.error(error.text)
        }
        settle()
        return reply.buffer.bytes.text
    }

    // MARK: As a primary

    func write(_ words: String...) {
        let bytes = Array(resp(words).utf8)
        journal.append(bytes.span.raw, for: .replicas)
    }

    /// What the end of a turn sends to a replica.
    @discardableResult
    func flush(to replica: ClientID, isBatching: Bool = false) -> String {
        guard state.beginFlush(isBatching: isBatching) != nil else { return "" }
        var buffer = ByteBuffer()
        for feed in state.feeds where feed.client == replica { _ = state.fill(feed, into: &buffer) }
        settle()
        return buffer.bytes.text
    }

    /// Takes a replica through a full sync. Returns what it has been sent.
    @discardableResult
    func attach(_ replica: ClientID, port: UInt16 = 7001) -> String {
        command("REPLCONF", "listening-port", "\(port)", "capa", "eof", "capa", "psync2", from: replica)
        command("PSYNC", "?", "-1", from: replica)
        turn()
        state.setStream(true)
        _ = state.startFeeds()
        state.snapshotEnded(.streamed(end: Array("RDB".utf8)))
        settle()
        let sent = flush(to: replica)
        command("REPLCONF", "ACK", "\(journal.offset)", from: replica)
        return sent
    }

    // MARK: As a replica

    var link: Link? { state.coordinator.session?.link }

    func receive(_ text: String) {
        link?.input.append(text)
        link?.receivedBytes += text.utf8.count
    }

    /// Takes what has been sent to the primary.
    @discardableResult
    func takeSent() -> String {
        guard let link else { return "" }
        let text = link.output.bytes.text
        link.output = ByteBuffer()
        return text
    }

    /// Connects and answers the handshake up to PSYNC.
    func shakeHands(capabilities: String = "+OK") {
        turn()
        guard let link else { return }
        link.state = .open
        links.register(link, as: client(9))
        receive("+PONG\r\n+OK\r\n+OK\r\n\(capabilities)\r\n")
        turn()
    }

    /// Takes this replica through a full sync to offset 100.
    func syncFully(capabilities: String = "+OK") {
        shakeHands(capabilities: capabilities)
        receive("+FULLRESYNC \(Self.primaryID) 100\r\n$3\r\nRDB")
        turn(2)
        state.snapshotLoaded(
            LoadedSnapshot(auxiliaryFields: [:], keysLoaded: 0, keysExpired: 0, failure: nil))
        settle()
        turn()
        takeSent()
    }
}

func client(_ number: UInt32) -> ClientID { ClientID(slot: number, generation: 1) }

func resp(_ words: [String]) -> String {
    "*\(words.count)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()
}

extension ApplyOutcome {
    static var good: ApplyOutcome { ApplyOutcome(firstError: nil, database: DatabaseIndex(number: 0)) }
}
