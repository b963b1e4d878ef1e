import Buffers
import Commands
import Hooks
import MemoryBudget
import Reactor
import Service
import Wire

/// A question to one core on behalf of a command that asks all of them: INFO, CONFIG SET, CLIENT LIST, ...
/// Owned by one core at a time, like a batch.
final class ControlCall: @unchecked Sendable {
    let origin: CoreID
    let round: UInt64
    let core: CoreID
    let body: @Sendable (inout CoreState) -> any Sendable
    /// Nil on its way to `core`.
    var answer: (any Sendable)?
    /// Processor cycles that it took.
    var cycles: UInt64 = 0

    init(
        origin: CoreID, round: UInt64, core: CoreID,
        body: @escaping @Sendable (inout CoreState) -> any Sendable
    ) {
        self.origin = origin
        self.round = round
        self.core = core
        self.body = body
    }
}

/// What a core has asked of all cores, beside the data path.
struct ControlState {
    /// One question.
    struct Round {
        var answers: [(any Sendable)?]
        var awaited: Int
        /// The most that a core has spent on it.
        var cycles: UInt64 = 0
        /// The key in `clients` of the client that it is asked for; 0 for none.
        let client: UInt64
        let finish: @Sendable (inout CoreState, [(any Sendable)?]) -> Void
    }

    /// A client that waits for one question or several.
    struct Client {
        let pending: PendingReply
        /// What its reply counts against.
        let account: OutputAccount?
        /// Its connection's later requests wait for the answer.
        var isBlocked = true
        var cycles: UInt64 = 0
        /// For the statistics; set when the command has returned to the dispatcher.
        var command: (index: StatIndex, id: CommandID, request: RequestCopy)?
    }

    var rounds: [UInt64: Round] = [:]
    var roundCount: UInt64 = 0
    var clients: [UInt64: Client] = [:]
    var clientCount: UInt64 = 0
    var change = NodeChange()
    var reports = ReportState()
}

// Asking cores: one by `tell`, all by `collect`, or all at one point of the order of writes by `beginStepOnAllShards`. The other
// functions here are made of those. None is for the data path, so closures and existentials are fine.
extension CoreState {
    typealias CoreTask<Answer> = @Sendable (inout CoreState) -> Answer

    /// Has another core, or this one a little later, do something. Nobody waits for it.
    mutating func tell(_ core: CoreID, isQuiet: Bool = false, _ body: @escaping CoreTask<Void>) {
        // Rounds are counted from 1: round 0 is not answered.
        let message = Message.control(ControlCall(origin: id, round: 0, core: core, body: { body(&$0) }))
        if isQuiet { outbox.postQuietly(message, to: core) } else { outbox.post(message, to: core) }
    }

    mutating func tellAllCores(_ body: @escaping CoreTask<Void>) {
        for core in 0..<coreCount { tell(CoreID(core), body) }
    }

    /// Runs `body` on every core, or on those named, and then `finish` here with the answers in the order of the cores.
    mutating func collect<Answer: Sendable>(
        on cores: [CoreID]? = nil, for client: UInt64 = 0, _ body: @escaping CoreTask<Answer>,
        then finish: @escaping @Sendable (inout CoreState, [Answer]) -> Void
    ) {
        let cores = cores ?? (0..<coreCount).map { CoreID($0) }
        let round = openRound(awaiting: cores.count, for: client) { state, answers in
            finish(&state, answers.compactMap { $0.flatMap { $0 as? Answer } })
        }
        for core in cores {
            let call = ControlCall(origin: id, round: round, core: core) { body(&$0) }
            outbox.post(.control(call), to: call.core)
        }
    }

    /// Every core runs `prepare`, the writes that were admitted before that finish, and then all run `step` as one.
    mutating func stepAfterPendingWrites(
        _ prepare: @escaping CoreTask<Void>, step: @escaping CoreTask<Void>, finish: @escaping CoreTask<Void>
    ) {
        if coreCount > 1 { return collect(prepare) { state, _ in state.stepAfterMail(step, finish: finish) } }
        prepare(&self)
        beginStepOnAllShards(step, finish: finish)
    }

    /// Begins a step when every core has handled the mail that any core had sent to it before this call. In two rounds:
    ///
    /// 1. Each core ends its turn with a fence, which has an envelope for every core that has had requests from it since its last fence
    ///    (`PostOffice`, rule 1). Its answer is behind the same fence, so with the last answer all those fences are complete.
    /// 2. Each core answers once more. It opens that question after the envelopes of complete fences (rule 4; a fenced question has a
    ///    later time), and those after their senders' earlier mail. This core's own mail is ahead of the question anyway.
    ///
    /// A call that such mail has launched is posted no later than that answer, so it is ordered before the step too.
    private mutating func stepAfterMail(_ step: @escaping CoreTask<Void>, finish: @escaping CoreTask<Void>) {
        collect({ $0.office.needsFence = true }) { state, _ in
            state.collect({ _ in }) { state, _ in state.beginStepOnAllShards(step, finish: finish) }
        }
    }

    private mutating func openRound(
        awaiting count: Int, for client: UInt64,
        finish: @escaping @Sendable (inout CoreState, [(any Sendable)?]) -> Void
    ) -> UInt64 {
        control.roundCount += 1
        control.rounds[control.roundCount] = ControlState.Round(
            answers: Array(repeating: nil, count: coreCount), awaited: count, client: client, finish: finish)
        return control.roundCount
    }

    /// Another core asks.
    mutating func serve(_ call: ControlCall) {
        let began = Cycles.now()
        precondition(call.core == id, "a control call runs on the core that it names")
        call.answer = .some(call.body(&self))
        call.cycles = Cycles.now() &- began
        if call.round != 0 { outbox.post(.control(call), to: call.origin) }
    }

    /// A core has answered.
    mutating func finish(_ call: ControlCall) {
        guard var round = control.rounds.removeValue(forKey: call.round) else { return }
        round.answers[call.core.index] = call.answer
        round.cycles = max(round.cycles, call.cycles)
        round.awaited -= 1
        guard round.awaited == 0 else { return control.rounds[call.round] = round }
        control.clients[round.client]?.cycles += round.cycles
        round.finish(&self, round.answers)
    }

    // MARK: For a client, whose later commands wait, so that they see what this one has changed

    /// Asks every core, or those named, and has `finish` write the reply from the answers.
    /// - Parameter settlesWrites: the client is answered only behind all writes that were under way between cores.
    mutating func askAllCores<Answer: Sendable>(
        for index: ConnectionIndex, only cores: [CoreID]? = nil, settlesWrites: Bool = false,
        _ body: @escaping CoreTask<Answer>,
        finish: @escaping @Sendable (inout CoreState, [Answer], inout ReplyWriter) -> Void
    ) -> Progress {
        if coreCount == 1 || cores == [id] && !settlesWrites {
            let answers = [body(&self)]
            return answerAtOnce(index) { finish(&$0, answers, &$1) }
        }
        let client = awaitCores(index)
        collect(on: cores, for: client, body) { state, answers in
            let reply: CoreTask<Void> = { $0.answer(client) { finish(&$0, answers, &$1) } }
            if settlesWrites { state.stepAfterMail({ _ in }, finish: reply) } else { reply(&state) }
        }
        return .stopAfter
    }

    /// The same, and asks on for as long as `next` makes another question of the answers so far.
    mutating func askAllCores<Answer: Sendable>(
        for index: ConnectionIndex, _ body: @escaping CoreTask<Answer>,
        then next: @escaping @Sendable ([[Answer]]) -> CoreTask<Answer>?,
        finish: @escaping @Sendable ([[Answer]], inout ReplyWriter) -> Void
    ) -> Progress {
        if coreCount == 1 {
            var answers = [[body(&self)]]
            while let another = next(answers) { answers.append([another(&self)]) }
            return answerAtOnce(index) { finish(answers, &$1) }
        }
        let client = awaitCores(index)
        @Sendable func ask(
            _ state: inout CoreState, _ question: @escaping CoreTask<Answer>, after earlier: [[Answer]]
        ) {
            state.collect(for: client, question) { state, answers in
                let all = earlier + [answers]
                guard let another = next(all) else { return state.answer(client) { finish(all, &$1) } }
                ask(&state, another, after: all)
            }
        }
        ask(&self, body, after: [])
        return .stopAfter
    }

    /// Has every core run `step` as one, behind the writes under way. A transaction that says this has to hold all shards itself.
    mutating func performAsOneStep(
        for index: ConnectionIndex, _ step: @escaping CoreTask<Void>,
        finish: @escaping @Sendable (inout CoreState, inout ReplyWriter) -> Void
    ) -> Progress {
        if coreCount == 1 || connections[index].flags.contains(.executing) {
            return askAllCores(for: index, step) { state, _, reply in finish(&state, &reply) }
        }
        let client = awaitCores(index)
        stepAfterPendingWrites({ _ in }, step: step, finish: { $0.answer(client, finish) })
        return .stopAfter
    }

    /// The client that has just begun to wait has sent this command, which is counted when it is answered.
    mutating func nameWaitingCommand(_ index: StatIndex, _ call: borrowing Call) {
        control.clients[control.clientCount]?.command = (index, call.command, RequestCopy(call.arguments))
    }

    /// Blocks a client until `answer` is called with the number that this returns.
    mutating func awaitCores(_ index: ConnectionIndex) -> UInt64 {
        let account = replyAccount(index)
        control.clientCount += 1
        control.clients[control.clientCount] = ControlState.Client(
            pending: deferReply(index), account: account)
        return control.clientCount
    }

    // MARK: For a command that only reports. Several of them in a pipeline share their round trip, and all else waits for them.

    func mayReportInPipeline(_ index: ConnectionIndex) -> Bool {
        let flags = connections[index].flags
        guard coreCount > 1, tuning.followsDependencies, flags.isDisjoint(with: [.executing, .primaryLink])
        else { return false }
        return connections[index].order.isEmpty
            || flags.contains(.hasDependencies)
                && dependencies[connections[index].dependencies].isScanning
    }

    /// Replies cannot be held back once they are asked for.
    func hasRoomForReport(_ index: ConnectionIndex, isLarge: Bool) -> Bool {
        connections[index].order.count < (isLarge ? 32 : 256)
    }

    /// Takes a place for a reply that `answer` gives, with the number that this returns. The caller `mayReportInPipeline`.
    mutating func awaitReport(_ index: ConnectionIndex) -> UInt64 {
        let account = replyAccount(index)
        let pending = PendingReply(
            client: connections[index].socket, ticket: awaitScan(index),
            version: connections[index].reply.version)
        control.clientCount += 1
        control.clients[control.clientCount] = ControlState.Client(
            pending: pending, account: account, isBlocked: false)
        return control.clientCount
    }

    /// As `askAllCores`, for a question that changes nothing.
    mutating func report<Answer: Sendable>(
        for index: ConnectionIndex, from cores: [CoreID]? = nil, _ body: @escaping CoreTask<Answer>,
        finish: @escaping @Sendable (inout CoreState, [Answer], inout ReplyWriter) -> Void
    ) -> Progress {
        guard mayReportInPipeline(index), cores != [id] else {
            return askAllCores(for: index, only: cores, body, finish: finish)
        }
        guard hasRoomForReport(index, isLarge: true) else { return stopUntilAnswered(index) }
        let client = awaitReport(index)
        collect(on: cores, for: client, body) { state, answers in
            state.answer(client) { finish(&$0, answers, &$1) }
        }
        return .goOn
    }

    /// The reply has a writer of its own: `write` may change anything of this core, connections included.
    private mutating func answerAtOnce(
        _ index: ConnectionIndex, _ write: (inout CoreState, inout ReplyWriter) -> Void
    )
        -> Progress
    {
        var reply = ReplyWriter(
            version: connections[index].reply.version, room: connections[index].reply.room)
        write(&self, &reply)
        if reply.isOverLimit { connections[index].reply.exceedLimit() }
        connections[index].reply.raw(reply.buffer.bytes)
        return .goOn
    }

    mutating func answer(_ number: UInt64, _ write: (inout CoreState, inout ReplyWriter) -> Void) {
        guard let client = control.clients.removeValue(forKey: number) else { return }
        var reply = ReplyWriter(version: client.pending.version)
        let began = Cycles.now()
        client.account?.limit(&reply)
        write(&self, &reply)
        client.account?.dropIfOverLimit(&reply)
        if let (index, command, request) = client.command {
            let cycles = client.cycles + (Cycles.now() &- began)
            noteShared(index, cycles: cycles, reply: reply.buffer.bytes)
            noteDone(cycles, command, request.arguments, reply.buffer.count, of: client.pending.client)
        }
        fulfil(client.pending.client, ticket: client.pending.ticket, with: reply.buffer.bytes)
        if client.isBlocked { unblock(client.pending.client) }
    }
}
