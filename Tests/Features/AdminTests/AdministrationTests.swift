import Access
import Commands
import Hooks
import Keyspace
import Logging
import Service
import Synchronization
import Testing
import Wire

@testable import Admin
@testable import Configuration

/// The state of two cores, driven by hand.
struct AdministrationTests {
    private final class Files: Sendable {
        let contents = Mutex<[String: [UInt8]]>([:])
    }

    private let disk = Files()
    private let shared: SharedAdministration
    private let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    private let pending = PendingReply(client: .none, ticket: 7, version: .v2)
    private let now = UnixMillis(rawValue: 5000)

    init() {
        var (files, store) = (ConfigFiles.system, SettingsStore())
        files.read = { [disk] path in
            disk.contents.withLock { $0[path] }.map { .success($0) } ?? .failure(.init(text: "gone"))
        }
        files.replace = { [disk] path, bytes in .success(disk.contents.withLock { $0[path] = bytes }) }
        (store.aclPath, store.file) = ("users", "node.conf")
        shared = SharedAdministration(store, files: files)
    }

    private func core(_ index: Int) -> Administration {
        Administration(core: CoreID(index), coreCount: 2, shared: shared)
    }

    /// Takes the core's one action, which is work for the file thread.
    private func fileWork(of admin: inout Administration) throws -> @Sendable () -> Administration.Message {
        let actions = admin.actions.takeAll()
        var found: (@Sendable () -> Administration.Message)?
        if actions.count == 1, case .runBlocking(let thread, let work) = actions[0],
            thread === shared.fileThread
        {
            found = work
        }
        return try #require(found)
    }

    private func summary(_ admin: inout Administration) -> [String] {
        admin.actions.takeAll().map { action in
            switch action {
            case .reply(_, let bytes): String(decoding: bytes, as: UTF8.self)
            case .request(.adoptUsers(let asker)): asker == nil ? "adopt" : "adopt for asker"
            case .request(.countFailure(let index, _)): "failed \(index.spec?.name ?? "")"
            case .broadcast(.adoptUsers): "broadcast"
            case .send(.usersAdopted, let core): "confirm to \(core.index)"
            default: "other"
            }
        }
    }

    private func acl(_ subcommand: SubcommandID, _ line: String) -> (value: ACLCommand.Outcome, reply: String)
    {
        let users = shared.settings.withLock { $0.users }
        let command = ACLCommand(
            shared: shared, users: users, caller: users.defaultUser, renames: CommandRenames(), logger: logger
        )
        return parse(line) { command.perform(subcommand, $0, at: now, reply: &$1) }
    }

    @Test func aclLoadRepliesWhenEveryCoreHasTheUsers() throws {
        var (first, second) = (core(0), core(1))
        disk.contents.withLock { $0["users"] = Array("user app on nopass\n".utf8) }
        #expect(acl(.aclLoad, "acl load").value == .needsFile(.loadUsers(path: "users")))
        first.begin(.loadUsers(path: "users"), for: pending, logger: logger)
        let work = try fileWork(of: &first)
        #expect(shared.settings.withLock { $0.users.all.count } == 1)
        first.receive(work())
        #expect(shared.settings.withLock { $0.users.all.count } == 2)
        #expect(summary(&first) == ["adopt for asker", "broadcast"])
        second.receive(.adoptUsers(pending, origin: .first))
        #expect(summary(&second) == ["adopt", "confirm to 0"])
        first.receive(.usersAdopted(pending))
        #expect(summary(&first).isEmpty)
        first.receive(.usersAdopted(pending))
        #expect(summary(&first) == ["+OK\r\n"])
    }

    @Test func aFailedLoadIsCounted() throws {
        var admin = core(0)
        admin.begin(.loadUsers(path: "users"), for: pending, logger: logger)
        let work = try fileWork(of: &admin)
        admin.receive(work())
        let actions = summary(&admin)
        #expect(actions.count == 2 && actions[0] == "failed acl|load" && actions[1].hasPrefix("-ERR users"))
    }

    @Test func aSaveWritesTheUsersOfTheMomentAtWhichItRuns() throws {
        var admin = core(0)
        admin.begin(.saveUsers(path: "users"), for: pending, logger: logger)
        let work = try fileWork(of: &admin)
        #expect(acl(.aclSetUser, "acl setuser late on").value == .changed(.ok))
        admin.receive(work())
        #expect(summary(&admin) == ["+OK\r\n"])
        #expect(
            String(decoding: disk.contents.withLock { $0["users"] } ?? [], as: UTF8.self).contains(
                "user late on"))
        #expect(acl(.aclDelUser, "acl deluser late none").value == .changed(.deleted(count: 1)))
        #expect(
            acl(.aclDelUser, "acl deluser default").reply == "-ERR The 'default' user cannot be removed\r\n")
    }

    @Test func aCoreCopiesTheSettingsOnlyAfterAChange() throws {
        var admin = core(0)
        let before = admin.currentSettings()
        _ = shared.settings.withLock { $0.file }
        let unchanged = admin.currentSettings()
        #expect(unchanged === before)

        let set = request("config set timeout 9 appendonly yes")
        var change = try ConfigChange(
            set.arguments, to: before.store, mayChangeGuarded: false, isLoading: false)
        #expect(change.beginsAOF && !change.endsAOF)
        try shared.settings.withLock { try change.commit(to: &$0, coreCount: 2, listeners: []) }
        let get = parse("config get timeout") { admin.configGet($0, reply: &$1) }
        #expect(get.reply == "*2\r\n$7\r\ntimeout\r\n$1\r\n9\r\n")

        let endsAOF = shared.settings.withLock { change.undo(in: &$0, logger: logger) }
        let restored = admin.currentSettings()
        #expect(endsAOF && restored.store["timeout"] == "0")
    }

    @Test func slowLogsOfAllCoresAreMerged() throws {
        var cores = [core(0), core(1)]
        for (number, line) in ["get a", "auth secret", "get c"].enumerated() {
            let copy = request(line)
            let slow = SlowRequest(number == 1 ? .auth : .get, copy.arguments, within: .init())
            cores[number % 2].logSlow(slow, micros: 1, address: "", name: [], at: now, entriesMax: 2)
        }
        func reply(_ command: SlowLogCommand) -> String {
            let answers = [cores[0].answer(command), cores[1].answer(command)]
            return written { command.write(answers, to: &$0) }
        }
        let get = parse("slowlog get -1") { SlowLogCommand(.slowlogGet, $0, entriesMax: 2, reply: &$1) }
        let text = reply(try #require(get.value))
        #expect(
            text.hasPrefix("*2\r\n*6\r\n:2\r\n") && text.contains("(redacted)") && !text.contains("secret"))
        #expect(
            [reply(.length(countMax: 2)), reply(.reset), reply(.length(countMax: 2))] == [
                ":2\r\n", "+OK\r\n", ":0\r\n",
            ])
    }

    @Test func latencyResetCountsEachEventOnce() {
        var cores = [LatencyMonitor(), LatencyMonitor()]
        for index in cores.indices { cores[index].note(.fork, millis: Int64(10 + index), at: now) }
        func reply(_ subcommand: SubcommandID, _ line: String) -> String {
            let copy = request(line)
            let command = LatencyCommand(subcommand, copy.arguments, settings: Settings(), now: now)
            let answers = [
                cores[0].answer(command, CoreStatistics()), cores[1].answer(command, CoreStatistics()),
            ]
            return written { command.write(answers, to: &$0) }
        }
        #expect(reply(.latencyHistory, "latency history fork") == "*1\r\n*2\r\n:5\r\n:11\r\n")
        #expect(reply(.latencyReset, "latency reset nosuch") == ":0\r\n")
        #expect(reply(.latencyReset, "latency reset") == ":1\r\n")
        #expect(reply(.latencyLatest, "latency latest") == "*0\r\n")
    }

    @Test func aWarningIsGivenOnce() {
        var admin = core(0)
        var statistics = CoreStatistics()
        statistics.counters.connectionsRejected = 3
        admin.excuseRejection()
        let first = admin.takeWarnings(statistics, maxClients: 5, isProtected: false)
        let second = admin.takeWarnings(statistics, maxClients: 5, isProtected: false)
        #expect(first == ["2 connections refused: maxclients is 5, protected mode off"] && second.isEmpty)
    }
}
