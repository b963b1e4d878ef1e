import ClusterProtocol
import Commands
import Hooks
import Journal
import Keyspace
import Links
import Logging
import Reactor
import TestSupport
import Wire

@testable import Migration

/// A cluster node of one core, with the test in place of Node and of the target.
final class HandDrivenMigration {
    var state = MigrationState(
        core: .first, coreCount: 1, stripeWidth: 1,
        logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    var shard = makeShard()
    var effects = EffectLog.batch(isOn: true)
    var links = Links()
    let journal = Journal()
    let settings = MigrationSettings(usesTLS: false, user: "", password: "secret")
    var moment = Moment(now: start, instant: Instant(nanoseconds: 1_000_000_000))
    /// What Node has been asked for, in order.
    var log: [String] = []

    var keyCount: Int { shard.keyCount }

    func migrate(_ words: String...) throws {
        let copy = request(["MIGRATE", "127.0.0.1", "7000", "", "0", "1000"] + words)
        let pending = PendingReply(client: .none, ticket: 1, version: .v2)
        state.begin(try MigrateCommand(copy.arguments), copy, in: DatabaseIndex(rawValue: 0), for: pending)
        performActions()
    }

    func perform(_ action: MigrationAction) {
        state.perform(action, at: moment, settings: settings, links: &links, journal: journal)
        performActions()
    }

    /// A turn in which the target's replies arrive. Returns what is sent to the target.
    @discardableResult
    func turn(replies: String = "", afterMillis millis: UInt64 = 1) -> String {
        moment.instant = moment.instant.advanced(byMillis: millis)
        let link = links.queued.last
        link?.input.append(Array(replies.utf8))
        if state.readExport(at: moment, links: &links, journal: journal) {
            _ = state.sendLargeKeys(at: moment, links: &links)
            state.beginRound(at: moment.instant)
        }
        state.run(at: moment, isStopping: false, links: &links)
        performActions()
        guard let link else { return "" }
        let sent = link.output.bytes.copied()
        link.output.removeAll()
        return String(decoding: sent, as: UTF8.self)
    }

    private func receive(_ message: MigrationMessage) {
        state.receive(
            message, at: moment, settings: settings, shard: &shard, effects: &effects, links: &links,
            journal: journal)
        performActions()
    }

    private func performActions() {
        for action in state.actions.takeAll() {
            switch action {
            case .send(let message, _), .broadcast(let message): receive(message)
            case .reply(_, let bytes): log.append(String(decoding: bytes, as: UTF8.self))
            case .request(.lock(let keys)):
                log.append("lock")
                state.keep(0, of: keys.transfer)
                receive(.serialize(keys))
                receive(.locked(transfer: keys.transfer))
            case .request(.unlock): log.append("unlock")
            case .request(.read(let piece)):
                state.read(piece, isLocked: false, on: &shard, journal: journal, at: moment.now)
                performActions()
            case .request(.beginJournaling(let job)): state.beginScan(job: job, journal: journal)
            case .request(.endJournaling): log.append("end")
            case .request(.targetReplied(let text)), .request(.exportFailed(let text)): log.append(text)
            default: preconditionFailure("unexpected action \(action)")
            }
        }
    }
}

func request(_ words: [String]) -> RequestCopy {
    var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
    for word in words {
        ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
        bytes += word.utf8
    }
    return RequestCopy(bytes: bytes, ranges: ranges)
}

func slot(of key: String) -> Slot {
    let bytes = Array(key.utf8)
    return Slot.of(key: bytes.span.raw)
}

func set(_ key: String, to value: String, on shard: inout Shard) {
    let command = request(["SET", key, value])
    let arguments = command.arguments
    var reply = ReplyWriter()
    let call = Call(
        .set, arguments, hash: shard.hash(arguments[1]), database: DatabaseIndex(rawValue: 0), now: start)
    Executor.execute(call, on: &shard, reply: &reply)
}
