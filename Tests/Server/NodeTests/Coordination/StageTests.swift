import Testing

@testable import Node

/// Every stage of a step with every event.
@Suite struct StageTests {
    typealias Row = (
        phase: Phase, outcome: Outcome, dependences: [Dependence], stage: Stage, next: Stage.Next
    )

    static let several = Dependence.allCases.filter { $0 != .alone }
    static func running(_ phase: Phase, _ outcome: Outcome = .done) -> Stage {
        .running(phase, awaited: 3, outcome)
    }

    /// What follows the last answer of a phase.
    static let endsOfPhases: [Row] = [
        (.first, .done, [.alone], .over(.done), .reply),
        (.first, .aborted, [.alone], .over(.aborted), .reply),
        (.first, .noRoom, [.alone], .over(.noRoom), .reply),
        (.first, .done, [.independent], .over(.done), .replyAndRelease),
        (.first, .done, [.together], running(.apply), .run(.apply)),
        (.first, .done, [.planned], .deciding, .decide),
        (.first, .done, [.held], .holding(.done), .hold),
        (.first, .needsTime, [.independent, .planned], running(.read), .run(.read)),
        (.first, .noRoom, [.independent], running(.undo, .noRoom), .run(.undo)),
        (.first, .aborted, [.independent, .together], .over(.aborted), .replyAndRelease),
        (.first, .aborted, [.held], .holding(.aborted), .hold),
        (.first, .unwanted, [.held], .over(.unwanted), .release),
        (.first, .busy, [.alone], .over(.busy), .reply),
        (.first, .busy, [.independent, .together, .planned], running(.undo, .busy), .run(.undo)),
        (.first, .busy, [.held], .holding(.busy), .hold),
        (.store, .done, [.independent], .over(.done), .replyAndRelease),
        (.store, .done, [.together], running(.apply), .run(.apply)),
        (.undo, .busy, several, .over(.busy), .reply),
        (.read, .done, [.independent], .over(.done), .replyAndRelease),
        (.read, .done, [.planned], .deciding, .decide),
        (.store, .done, [.planned], running(.apply), .run(.apply)),
        (.store, .noRoom, [.planned], running(.undo, .noRoom), .run(.undo)),
        (.apply, .done, several, .over(.done), .reply),
        (.apply, .noRoom, [.planned], .over(.noRoom), .reply),
        (.undo, .noRoom, [.independent, .planned], .over(.noRoom), .reply),
    ]

    static let stages: [Stage] =
        [.deciding]
        + Outcome.allCases.flatMap { outcome in
            [.holding(outcome), .over(outcome)]
                + Phase.allCases.flatMap { phase in [1, 2].map { Stage.running(phase, awaited: $0, outcome) }
                }
        }
    static let events: [Stage.Event] =
        Outcome.allCases.map { .answered($0) } + [nil, 0, 1, 2].map { .decided(writers: $0) } + [.letGo]

    @Test(arguments: endsOfPhases.indices)
    func theWorstOutcomeOfAPhaseDecidesWhatFollows(index: Int) {
        let row = Self.endsOfPhases[index]
        for dependence in row.dependences {
            for position in 0..<3 {
                var stage = Self.running(row.phase)
                let nexts = (0..<3).map {
                    stage.handle(.answered($0 == position ? row.outcome : .done), dependence, partCount: 3)
                }
                #expect(nexts == [.wait, .wait, row.next] && stage == row.stage, "\(row), \(dependence)")
            }
        }
    }

    @Test func theNumberOfWritersDecidesWhetherAPlanStoresFirst() {
        let rows: [(Int?, Stage, Stage.Next)] = [
            (nil, Self.running(.read), .run(.read)), (0, .over(.done), .replyAndRelease),
            (1, Self.running(.apply), .run(.apply)), (2, Self.running(.store), .run(.store)),
        ]
        for (writers, expected, next) in rows {
            var stage = Stage.deciding
            #expect(
                stage.handle(.decided(writers: writers), .planned, partCount: 3) == next && stage == expected)
        }
    }

    @Test func keysThatNobodyWantsAreReleasedWhenAllHaveCome() {
        var stage = Stage.running(.first, awaited: 2, .done)
        let nexts = [.answered(.done), .letGo, .answered(.done)].map { stage.handle($0, .held, partCount: 2) }
        #expect(nexts == [.wait, .wait, .release] && stage == .over(.unwanted))
    }

    @Test(arguments: Dependence.allCases)
    func anEventThatCannotHappenIsRefusedAndChangesNothing(dependence: Dependence) {
        for before in Self.stages {
            for event in Self.events {
                let isPossible =
                    switch (before, event) {
                    case (.running, .answered), (.deciding, .decided), (.holding, .letGo): true
                    case (.running(.first, _, _), .letGo): dependence == .held
                    default: false
                    }
                var stage = before
                let next = stage.handle(event, dependence, partCount: 2)
                #expect((next != nil) == isPossible && (isPossible || stage == before), "\(before), \(event)")
                // A step replies or releases exactly when it is over, and then handles nothing more: so it does that once.
                guard let next else { continue }
                let isOver = if case .over = stage { true } else { false }
                #expect([.reply, .replyAndRelease, .release].contains(next) == isOver, "\(before), \(event)")
            }
        }
    }
}
