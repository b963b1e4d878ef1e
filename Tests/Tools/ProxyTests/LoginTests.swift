import Reactor
import Testing

@testable import Proxy

/// What a node does with a question, and after how many milliseconds.
private enum Conduct: Hashable {
    case accepts(Int)
    case refuses(Int)
    case fails(Int)
    case silent
    /// It was known to be silent before the question.
    case longSilent

    var answer: (LoginCheck.Answer, afterMillis: Int)? {
        switch self {
        case .accepts(let millis): (.decisive([1]), millis)
        case .refuses(let millis): (.refusal([0]), millis)
        case .fails(let millis): (.failure, millis)
        case .silent, .longSilent: nil
        }
    }
}

private struct Outcome: Equatable {
    /// Each step other than `ask` and `wait`, with its time.
    var steps: [String] = []
    var asked: Set<Int> = []
}

private func run(_ subject: LoginCheck.Subject, _ cluster: [Conduct], missAfter: UInt64? = nil) -> Outcome {
    let start = Instant(nanoseconds: 1_000_000_000)
    let limits = LoginCheck.Limits(
        timeoutNanos: 30_000_000_000, missAfterNanos: missAfter.map { $0 * 1_000_000 })
    let nodes = cluster.indices.map { LoginCheck.Node(id: "\($0)", isSilent: cluster[$0] == .longSilent) }
    var check = LoginCheck(subject, limits, at: start)
    var (now, outcome) = (start, Outcome())
    var coming: [(at: Instant, node: Int, answer: LoginCheck.Answer)] = []
    while now < start.advanced(byMillis: 60000) {
        let millis = now.nanoseconds(since: start) / 1_000_000
        switch check.next(among: nodes, at: now) {
        case .ask(let node):
            #expect(!coming.contains { $0.node == node })
            outcome.asked.insert(node)
            guard let (answer, delay) = cluster[node].answer else { continue }
            coming.append((now.advanced(byMillis: UInt64(delay)), node, answer))
        case .wait(let until):
            #expect(until > now)
            now = min(until, coming.map(\.at).min() ?? until)
            for due in coming where due.at <= now { check.note(due.answer, from: "\(due.node)", at: now) }
            coming.removeAll { $0.at <= now }
        case .admit: outcome.steps.append("admit \(millis)")
        case let end:
            let name = end == .answered([1]) ? "yes" : end == .refused([0]) ? "no" : "unanswered"
            outcome.steps.append("\(name) \(millis)")
            return outcome
        }
    }
    return outcome
}

@Suite struct LoginCheckTests {
    @Test func eachRowOfTheTable() {
        let rows: [(LoginCheck.Subject, [Conduct], missAfter: UInt64?, steps: [String], asked: Set<Int>)] = [
            (.otherPassword, [.accepts(1), .accepts(1)], nil, ["yes 1"], [0]),
            (.otherPassword, [.accepts(900), .accepts(1)], nil, ["yes 51"], [0, 1]),
            (.otherPassword, [.silent, .silent, .accepts(1)], nil, ["yes 101"], [0, 1, 2]),
            (.otherPassword, [.fails(1), .accepts(1)], nil, ["yes 2"], [0, 1]),
            (.otherPassword, [.refuses(1), .silent, .accepts(5)], nil, ["yes 6"], [0, 1, 2]),
            (.otherPassword, [.refuses(1), .refuses(7)], nil, ["no 8"], [0, 1]),
            (.otherPassword, [.refuses(1), .fails(1)], nil, ["no 3"], [0, 1]),
            (.otherPassword, [.refuses(1), .silent], nil, ["no 2000"], [0, 1]),
            (.otherPassword, [.refuses(1), .silent], 100, ["no 100"], [0, 1]),
            (.otherPassword, [.refuses(1), .longSilent], nil, ["no 1"], [0]),
            (.otherPassword, [.silent, .fails(1)], nil, ["unanswered 30000"], [0, 1]),
            (.otherPassword, [.silent], 100, ["unanswered 100"], [0]),
            (.otherPassword, [], nil, ["unanswered 30000"], []),
            (.knownPassword, [.silent], nil, ["unanswered 30000"], [0]),
            (.knownPassword, [.accepts(5000)], 100, ["admit 100", "yes 5000"], [0]),
            (.knownPassword, [.refuses(5000)], 100, ["admit 100", "no 5000"], [0]),
            (.knownPassword, [.refuses(1)], 100, ["no 1"], [0]),
            (.ownPassword, [.refuses(1)], nil, ["no 1"], [0]),
            (.ownPassword, [.silent], nil, ["admit 2000"], [0]),
            (.ownPassword, [.fails(1)], nil, ["admit 2"], [0]),
            (.ownPassword, [.refuses(40000)], nil, ["admit 2000", "no 40000"], [0]),
            (.permission, [.silent], 100, ["unanswered 30000"], [0]),
            (.permission, [.silent, .accepts(1)], 100, ["yes 26"], [0, 1]),
        ]
        for (subject, cluster, missAfter, steps, asked) in rows {
            #expect(
                run(subject, cluster, missAfter: missAfter) == Outcome(steps: steps, asked: asked),
                "\(subject) \(cluster)")
        }
    }

    @Test(arguments: 1...3) func oneNodeThatAcceptsIsEnoughWhateverTheOthersDo(shards: Int) {
        let conducts: [Conduct] = [
            .accepts(1), .accepts(300), .refuses(1), .refuses(300), .fails(1), .fails(300), .silent,
        ]
        let clusters = (0..<shards).reduce([[Conduct]()]) { shorter, _ in
            shorter.flatMap { first in conducts.map { first + [$0] } }
        }
        for cluster in clusters {
            let answers = cluster.map { $0.answer?.0 }
            let wanted =
                answers.contains(.decisive([1]))
                ? "yes" : answers.contains(.refusal([0])) ? "no" : "unanswered"
            let words = run(.otherPassword, cluster).steps.flatMap { $0.split(separator: " ") }
            #expect(words.first.map(String.init) == wanted, "\(cluster)")
            if cluster.contains(.accepts(1)) { #expect(Int(words[1]) ?? .max <= 50 * shards, "\(cluster)") }
        }
    }
}
