import Synchronization

extension CoreState {
    /// Runs `body` on every core, then `finish` on this one with the answers in no particular order.
    mutating func collectFromCores<Answer: Sendable>(
        _ body: @escaping @Sendable (inout CoreState) -> Answer,
        then finish: @escaping @Sendable (inout CoreState, [Answer]) -> Void
    ) {
        let (origin, collected) = (id, Collected<Answer>())
        tellAllCores { state in
            let answer = body(&state)
            state.tell(origin) { state in
                let answers = collected.add(answer)
                if answers.count == state.coreCount { finish(&state, answers) }
            }
        }
    }
}

private final class Collected<Answer: Sendable>: Sendable {
    private let answers = Mutex<[Answer]>([])

    func add(_ answer: Answer) -> [Answer] {
        answers.withLock {
            $0.append(answer)
            return $0
        }
    }
}
