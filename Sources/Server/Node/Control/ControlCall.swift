import Commands
import Hooks
import Service
import Reactor
import Wire

/// A question to one core on behalf of a command that asks all of them: INFO, CONFIG SET, CLIENT LIST, ...
/// Owned by one core at a time, like a batch.
final class ControlCall: @unchecked Sendable {
    let origin: CoreID
    let round: UInt64
    let core: CoreID
    let body: @Sendable (inout CoreState) -> any Sendable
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

/// A question that is under way to all cores. Lives on the core that asked.
struct ControlRound {
    /// How far it is.
    enum Stage {
        /// The cores answer.
        case asking
        /// They have; what they had sent each other before arrives.
        case sweeping
    }

    let asker: SocketID
    let ticket: UInt32
    let version: RESPVersion
    var answers: [(any Sendable)?]
    var awaited: Int
    /// The most that a core has spent on each question, and what putting the answers together took.
    var cycles: UInt64 = 0
    /// The same of the question that is under way.
    private var cyclesOfQuestion: UInt64 = 0
    /// The command, for the statistics; set when it has returned to the dispatcher.
    var command: (index: StatIndex, id: CommandID, request: RequestCopy)?
    /// Whether the client hears of it only when every write has been executed that a core had accepted before it answered.
    let settlesWrites: Bool
    /// What all cores do behind those writes, as one step.
    var step: @Sendable (inout CoreState) -> Void = { _ in }
    var stage = Stage.asking
    var finish: Finish
    /// Whether the answers lead to another question.
    var sequel: Sequel.Choice?
    /// What the reply counts against.
    var account: OutputAccount?

    typealias Body = @Sendable (inout CoreState) -> any Sendable
    typealias Finish = @Sendable (inout CoreState, [any Sendable], inout ReplyWriter) -> Void

    /// Another question to all cores, with an end of its own, and what its answers lead to.
    struct Sequel: Sendable {
        typealias Choice = @Sendable ([any Sendable]) -> Sequel?

        let body: Body
        let finish: Finish
        let next: Choice
    }

    init(
        asker: SocketID, ticket: UInt32, version: RESPVersion, coreCount: Int, settlesWrites: Bool,
        finish: @escaping Finish
    ) {
        (self.asker, self.ticket, self.version) = (asker, ticket, version)
        (self.settlesWrites, self.finish) = (settlesWrites, finish)
        answers = Array(repeating: nil, count: coreCount)
        awaited = coreCount
    }

    /// Takes the answer to one of its questions. Returns whether another one is awaited.
    mutating func take(_ call: ControlCall) -> Bool {
        if stage == .asking { answers[call.core.index] = call.answer }
        cyclesOfQuestion = max(cyclesOfQuestion, call.cycles)
        awaited -= 1
        if awaited > 0 { return true }
        cycles += cyclesOfQuestion
        cyclesOfQuestion = 0
        return false
    }
}

/// The rounds of one core.
struct ControlState {
    var rounds: [UInt64: ControlRound] = [:]
    var begun: UInt64 = 0
}

extension CoreState {
    /// Asks every core, then answers the client. The client's later commands wait until then, so that they see
    /// what this one has changed. Not for the data path: closures and existentials are fine here.
    ///
    /// - Parameters:
    ///   - settlesWrites: whether the client is answered only behind all writes that were under way between cores.
    ///   - body: runs on each core.
    ///   - finish: runs here with the answers in the order of the cores, and writes the reply.
    mutating func askAllCores<Answer: Sendable>(
        slot: Int, settlesWrites: Bool = false, _ body: @escaping @Sendable (inout CoreState) -> Answer,
        finish: @escaping @Sendable (inout CoreState, [Answer], inout ReplyWriter) -> Void
    ) -> Progress {
        if coreCount == 1 {
            let answer = body(&self)
            // Written into a reply of its own: `finish` may change anything of this core, connections included.
            var reply = ReplyWriter(
                version: connections[slot].reply.version, room: connections[slot].reply.room)
            finish(&self, [answer], &reply)
            if reply.isOverLimit { connections[slot].reply.exceedLimit() }
            connections[slot].reply.raw(reply.buffer.bytes)
            return .goOn
        }
        control.begun += 1
        let account = replyAccount(slot)
        control.rounds[control.begun] = ControlRound(
            asker: connections[slot].socket, ticket: awaitPlace(slot: slot),
            version: connections[slot].reply.version, coreCount: coreCount, settlesWrites: settlesWrites,
            finish: { state, answers, reply in finish(&state, answers.compactMap { $0 as? Answer }, &reply) })
        control.rounds[control.begun]?.account = account
        block(slot: slot)
        ask(in: control.begun) { body(&$0) }
        return .stopAfter
    }

    /// The same, and asks on as long as the answers lead to another question.
    ///
    /// - Parameters:
    ///   - next: is given the answers to each question so far, in the order of the cores; the next question, if there is one.
    ///   - finish: is given all answers, and writes the reply.
    mutating func askAllCores<Answer: Sendable>(
        slot: Int, _ body: @escaping @Sendable (inout CoreState) -> Answer,
        then next: @escaping @Sendable ([[Answer]]) -> (@Sendable (inout CoreState) -> Answer)?,
        finish: @escaping @Sendable ([[Answer]], inout ReplyWriter) -> Void
    ) -> Progress {
        if coreCount == 1 {
            var answers = [[body(&self)]]
            while let another = next(answers) { answers.append([another(&self)]) }
            let all = answers
            return askAllCores(slot: slot) { _ in
            } finish: { _, _, reply in
                finish(all, &reply)
            }
        }
        let progress = askAllCores(slot: slot, body) { _, answers, reply in finish([answers], &reply) }
        control.rounds[control.begun]?.sequel = Self.sequel(to: [], next, finish)
        return progress
    }

    private static func sequel<Answer: Sendable>(
        to earlier: [[Answer]],
        _ next: @escaping @Sendable ([[Answer]]) -> (@Sendable (inout CoreState) -> Answer)?,
        _ finish: @escaping @Sendable ([[Answer]], inout ReplyWriter) -> Void
    ) -> ControlRound.Sequel.Choice {
        { answers in
            let all = earlier + [answers.compactMap { $0 as? Answer }]
            guard let body = next(all) else { return nil }
            return ControlRound.Sequel(
                body: { body(&$0) },
                finish: { _, last, reply in finish(all + [last.compactMap { $0 as? Answer }], &reply) },
                next: sequel(to: all, next, finish))
        }
    }

    /// Has every core do something at one point of the order of all writes, behind those under way; then answers the client. A transaction
    /// that says this has to hold all shards itself.
    mutating func performAsOneStep(
        slot: Int, _ step: @escaping @Sendable (inout CoreState) -> Void,
        finish: @escaping @Sendable (inout CoreState, inout ReplyWriter) -> Void
    ) -> Progress {
        if coreCount == 1 || connections[slot].flags.contains(.executing) {
            return askAllCores(slot: slot, step) { state, _, reply in finish(&state, &reply) }
        }
        let progress = askAllCores(slot: slot, settlesWrites: true) { _ in
        } finish: { state, _, reply in
            finish(&state, &reply)
        }
        control.rounds[control.begun]?.step = step
        return progress
    }

    /// The same without a client: every core runs `prepare`, the writes admitted before that finish, and then all run `step`.
    mutating func stepAfterPendingWrites(
        _ prepare: @escaping @Sendable (inout CoreState) -> Void,
        step: @escaping @Sendable (inout CoreState) -> Void,
        finish: @escaping @Sendable (inout CoreState) -> Void
    ) {
        if coreCount == 1 {
            prepare(&self)
            beginStepOnAllShards(step, finish: finish)
            return
        }
        var round = ControlRound(
            asker: .none, ticket: 0, version: .v2, coreCount: coreCount, settlesWrites: true
        ) { state, _, _ in finish(&state) }
        round.step = step
        control.begun += 1
        control.rounds[control.begun] = round
        ask(in: control.begun) { prepare(&$0) }
    }

    /// Puts a question to every core.
    private mutating func ask(in round: UInt64, _ body: @escaping ControlRound.Body) {
        for index in 0..<coreCount {
            let call = ControlCall(origin: id, round: round, core: CoreID(index), body: body)
            outbox.post(.control(call), to: call.core)
        }
    }

    /// Has another core, or this one a little later, do something. Nobody waits for it.
    mutating func tell(_ core: CoreID, _ body: @escaping @Sendable (inout CoreState) -> Void) {
        // Rounds are counted from 1: the answer to round 0 finds nobody.
        outbox.post(.control(ControlCall(origin: id, round: 0, core: core, body: { body(&$0) })), to: core)
    }

    /// Has every core, this one too, do something. Nobody waits for it.
    mutating func tellAllCores(_ body: @escaping @Sendable (inout CoreState) -> Void) {
        for core in 0..<coreCount { tell(CoreID(core), body) }
    }

    /// Another core asks.
    mutating func perform(_ call: ControlCall) {
        let began = Cycles.now()
        call.answer = call.body(&self)
        call.cycles = Cycles.now() &- began
        outbox.post(.controlDone(call), to: call.origin)
    }

    /// A core has answered.
    mutating func finish(_ call: ControlCall) {
        guard var round = control.rounds.removeValue(forKey: call.round) else { return }
        let goesOn = round.take(call)
        if !goesOn, let sequel = round.sequel?(round.answers.compactMap { $0 }) {
            (round.finish, round.sequel, round.awaited) = (sequel.finish, sequel.next, coreCount)
            control.rounds[call.round] = round
            return ask(in: call.round, sequel.body)
        }
        guard !goesOn, !round.settlesWrites else {
            control.rounds[call.round] = round
            return goesOn ? () : settleWrites(before: call.round)
        }
        answer(round)
    }

    /// Every core has answered: now their mail, and then the calls of several shards, which take several messages.
    private mutating func settleWrites(before number: UInt64) {
        if let round = control.rounds[number], round.stage == .sweeping {
            beginStepOnAllShards(round.step) { state in
                if let round = state.control.rounds.removeValue(forKey: number) { state.answer(round) }
            }
            return
        }
        control.rounds[number]?.stage = .sweeping
        control.rounds[number]?.awaited = coreCount * (coreCount - 1)
        let origin = id
        tellAllCores { sender in
            for index in 0..<sender.coreCount where index != sender.id.index {
                let call = ControlCall(origin: origin, round: number, core: CoreID(index)) { _ in true }
                sender.outbox.post(.control(call), to: call.core)
            }
        }
    }

    private mutating func answer(_ round: ControlRound) {
        var round = round
        var reply = ReplyWriter(version: round.version)
        let began = Cycles.now()
        round.account?.limit(&reply)
        round.finish(&self, round.answers.compactMap { $0 }, &reply)
        round.account?.dropIfOverLimit(&reply)
        round.cycles += Cycles.now() &- began
        note(round, reply: reply.buffer.bytes)
        fulfil(round.asker, ticket: round.ticket, with: reply.buffer.bytes)
        unblock(round.asker)
    }

    /// The round that has just begun belongs to this command, which is counted when the round ends.
    mutating func nameRound(_ index: StatIndex, _ call: borrowing Call) {
        control.rounds[control.begun]?.command = (index, call.command, RequestCopy(call.arguments))
    }

    private mutating func note(_ round: ControlRound, reply: RawSpan) {
        guard let command = round.command else { return }
        noteShared(command.index, cycles: round.cycles, reply: reply)
        guard round.cycles >= tuning.noteworthyCycles else { return }
        noteLatency(round.cycles, command.id)
        guard belongsInSlowLog(round.cycles, command.id) else { return }
        let request = command.request
        logSlow(round.cycles, command.id, request.arguments, of: round.asker)
    }
}
