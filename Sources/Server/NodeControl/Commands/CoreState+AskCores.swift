import Hooks
import Node
import Wire

extension CoreState {
    /// Asks all cores, and asks on for as long as `next` makes another question of the answers so far.
    mutating func askAllCores<Answer: Sendable>(
        for index: ConnectionIndex, _ body: @escaping CoreTask<Answer>,
        then next: @escaping @Sendable ([[Answer]]) -> CoreTask<Answer>?,
        finish: @escaping @Sendable ([[Answer]], inout ReplyWriter) -> Void
    ) -> Progress {
        if base.coreCount == 1 {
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
        if base.coreCount == 1 || clients.connections[index].flags.contains(.executing) {
            return askAllCores(for: index, step) { state, _, reply in finish(&state, &reply) }
        }
        let client = awaitCores(index)
        stepAfterPendingWrites({ _ in }, step: step, finish: { $0.answer(client, finish) })
        return .stopAfter
    }

    /// As `askAllCores`, for a question that changes nothing.
    mutating func report<Answer: Sendable>(
        for index: ConnectionIndex, from cores: [CoreID]? = nil, _ body: @escaping CoreTask<Answer>,
        finish: @escaping @Sendable (inout CoreState, [Answer], inout ReplyWriter) -> Void
    ) -> Progress {
        guard clients.mayReportInPipeline(index, base), cores != [base.id] else {
            return askAllCores(for: index, only: cores, body, finish: finish)
        }
        guard clients.hasRoomForReport(index, isLarge: true) else { return stopUntilAnswered(index) }
        let client = awaitReport(index)
        collect(on: cores, for: client, body) { state, answers in
            state.answer(client) { finish(&$0, answers, &$1) }
        }
        return .goOn
    }
}
