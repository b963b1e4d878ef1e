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
    let question: UInt64
    let core: CoreID
    let body: @Sendable (inout CoreState) -> any Sendable
    /// Nil on its way to `core`.
    var answer: (any Sendable)?
    /// Processor cycles that it took.
    var cycles: UInt64 = 0

    init(
        origin: CoreID, question: UInt64, core: CoreID,
        body: @escaping @Sendable (inout CoreState) -> any Sendable
    ) {
        self.origin = origin
        self.question = question
        self.core = core
        self.body = body
    }
}

/// What a core has asked of all cores, beside the data path.
package struct ControlState {
    /// One question.
    struct Question {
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

    var questions: [UInt64: Question] = [:]
    var questionCount: UInt64 = 0
    var clients: [UInt64: Client] = [:]
    var clientCount: UInt64 = 0
    package var change = NodeChange()
    package var reports = ReportState()
}

// Asking cores: one by `tell`, all by `collect`, or all at one point of the order of writes by `beginStepOnAllShards`. The other
// functions here are made of those. None is for the data path, so closures and existentials are fine.
extension CoreState {
    package typealias CoreTask<Answer> = @Sendable (inout CoreState) -> Answer

    /// Runs `body` on every core, or on those named, and then `finish` here with the answers in the order of the cores.
    package mutating func collect<Answer: Sendable>(
        on cores: [CoreID]? = nil, for client: UInt64 = 0, _ body: @escaping CoreTask<Answer>,
        then finish: @escaping @Sendable (inout CoreState, [Answer]) -> Void
    ) {
        let cores = cores ?? (0..<base.coreCount).map { CoreID($0) }
        let question = openQuestion(awaiting: cores.count, for: client) { state, answers in
            finish(&state, answers.compactMap { $0.flatMap { $0 as? Answer } })
        }
        for core in cores {
            let call = ControlCall(origin: base.id, question: question, core: core) { body(&$0) }
            base.outbox.post(.control(call), to: call.core)
        }
    }

    /// Every core runs `prepare`, the writes that were admitted before that finish, and then all run `step` as one.
    package mutating func stepAfterPendingWrites(
        _ prepare: @escaping CoreTask<Void>, step: @escaping CoreTask<Void>, finish: @escaping CoreTask<Void>
    ) {
        if base.coreCount > 1 {
            return collect(prepare) { state, _ in state.stepAfterMail(step, finish: finish) }
        }
        prepare(&self)
        beginStepOnAllShards(step, finish: finish)
    }

    /// Begins a step when every core has handled the mail that any core had sent to it before this call. In two questions:
    ///
    /// 1. Each core ends its turn with a fence, which has an envelope for every core that has had requests from it since its last fence
    ///    (`PostOffice`, rule 1). Its answer is behind the same fence, so with the last answer all those fences are sealed.
    /// 2. Each core answers once more. It opens that question after the envelopes of sealed fences (rule 4; a fenced question has a
    ///    later time), and those after their senders' earlier mail. This core's own mail is ahead of the question anyway.
    ///
    /// A call that such mail has launched is posted no later than that answer, so it is ordered before the step too.
    private mutating func stepAfterMail(_ step: @escaping CoreTask<Void>, finish: @escaping CoreTask<Void>) {
        collect({ $0.base.office.needsFence = true }) { state, _ in
            state.collect({ _ in }) { state, _ in state.beginStepOnAllShards(step, finish: finish) }
        }
    }

    private mutating func openQuestion(
        awaiting count: Int, for client: UInt64,
        finish: @escaping @Sendable (inout CoreState, [(any Sendable)?]) -> Void
    ) -> UInt64 {
        control.questionCount += 1
        control.questions[control.questionCount] = ControlState.Question(
            answers: Array(repeating: nil, count: base.coreCount), awaited: count, client: client,
            finish: finish)
        return control.questionCount
    }

    /// Another core asks.
    mutating func serve(_ call: ControlCall) {
        let began = Cycles.now()
        precondition(call.core == base.id, "a control call runs on the core that it names")
        call.answer = .some(call.body(&self))
        call.cycles = Cycles.now() &- began
        if call.question != 0 { base.outbox.post(.control(call), to: call.origin) }
    }

    /// A core has answered.
    mutating func finish(_ call: ControlCall) {
        guard var question = control.questions.removeValue(forKey: call.question) else { return }
        question.answers[call.core.index] = call.answer
        question.cycles = max(question.cycles, call.cycles)
        question.awaited -= 1
        guard question.awaited == 0 else { return control.questions[call.question] = question }
        control.clients[question.client]?.cycles += question.cycles
        question.finish(&self, question.answers)
    }

    // MARK: For a client, whose later commands wait, so that they see what this one has changed

    /// Asks every core, or those named, and has `finish` write the reply from the answers.
    /// - Parameter settlesWrites: the client is answered only behind all writes that were under way between cores.
    package mutating func askAllCores<Answer: Sendable>(
        for index: ConnectionIndex, only cores: [CoreID]? = nil, settlesWrites: Bool = false,
        _ body: @escaping CoreTask<Answer>,
        finish: @escaping @Sendable (inout CoreState, [Answer], inout ReplyWriter) -> Void
    ) -> Progress {
        if base.coreCount == 1 || cores == [base.id] && !settlesWrites {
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

    /// The client that has just begun to wait has sent this command, which is counted when it is answered.
    mutating func nameWaitingCommand(_ index: StatIndex, _ call: borrowing Call) {
        control.clients[control.clientCount]?.command = (index, call.command, RequestCopy(call.arguments))
    }

    /// Blocks a client until `answer` is called with the number that this returns.
    package mutating func awaitCores(_ index: ConnectionIndex) -> UInt64 {
        let account = clients.replyAccount(index, base)
        control.clientCount += 1
        control.clients[control.clientCount] = ControlState.Client(
            pending: deferReply(index), account: account)
        return control.clientCount
    }

    // MARK: For a command that only reports. Several of them in a pipeline share their round trip, and all else waits for them.

    /// Takes a place for a reply that `answer` gives, with the number that this returns. The caller `mayReportInPipeline`.
    package mutating func awaitReport(_ index: ConnectionIndex) -> UInt64 {
        let account = clients.replyAccount(index, base)
        let pending = PendingReply(
            client: clients.connections[index].socket, ticket: clients.awaitPlace(index),
            version: clients.connections[index].reply.version)
        control.clientCount += 1
        control.clients[control.clientCount] = ControlState.Client(
            pending: pending, account: account, isBlocked: false)
        return control.clientCount
    }

    /// The reply has a writer of its own: `write` may change anything of this core, connections included.
    package mutating func answerAtOnce(
        _ index: ConnectionIndex, _ write: (inout CoreState, inout ReplyWriter) -> Void
    )
        -> Progress
    {
        var reply = ReplyWriter(
            version: clients.connections[index].reply.version, room: clients.connections[index].reply.room)
        write(&self, &reply)
        if reply.isOverLimit { clients.connections[index].reply.exceedLimit() }
        clients.connections[index].reply.raw(reply.buffer.bytes)
        return .goOn
    }

    package mutating func answer(_ number: UInt64, _ write: (inout CoreState, inout ReplyWriter) -> Void) {
        guard let client = control.clients.removeValue(forKey: number) else { return }
        var reply = ReplyWriter(version: client.pending.version)
        let began = Cycles.now()
        client.account?.limit(&reply)
        write(&self, &reply)
        client.account?.dropIfOverLimit(&reply)
        if let (index, command, request) = client.command {
            let cycles = client.cycles + (Cycles.now() &- began)
            base.noteShared(index, cycles: cycles, reply: reply.buffer.bytes)
            noteDone(cycles, command, request.arguments, reply.buffer.count, of: client.pending.client)
        }
        fulfil(client.pending.client, ticket: client.pending.ticket, with: reply.buffer.bytes)
        if client.isBlocked { clients.unblock(client.pending.client) }
    }
}
