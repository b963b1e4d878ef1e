/// What the parts of a step are told to do. All of them do one phase before any does the next.
enum Phase: CaseIterable {
    /// Take the keys. Then do what needs neither the step's time nor another shard.
    case first
    /// Read at the step's time.
    case read
    /// Write what needs memory, and remove nothing yet: a full shard can still stop the whole step.
    case store
    /// Write what is left, and release the keys.
    case apply
    /// Take back what was stored, and release the keys.
    case undo
}

/// How a phase has gone on one shard. The step goes by the greatest.
enum Outcome: Comparable, CaseIterable {
    case done
    /// The part has to be read at the step's time, which it did not know.
    case needsTime
    /// A write has found no memory.
    case noRoom
    /// A watched key has changed, or the keys have moved to another node.
    case aborted
    /// The part has waited behind a script that is overdue.
    case busy
    /// Nobody wants the keys any more.
    case unwanted
}

/// How the parts of a step depend on each other.
enum Dependence: CaseIterable {
    /// There is one part. It is done when it has its keys, which are free again at once.
    case alone
    /// Each part is done when it has its keys, and keeps them until all are: DEL, MSET, a transaction.
    case independent
    /// The parts write when all have their keys: FLUSHALL, a transaction that can abort, a task.
    case together
    /// The origin decides what to write from what the parts have read: RENAME, SINTERSTORE.
    case planned
    /// The origin uses the keys until it lets go of them: EXEC, scripts.
    case held
}

/// Where a step stands. A pure machine, which only the step's origin drives.
///
///    first ─▶ read ─▶ deciding ─▶ store ─▶ apply ─▶ over
///       │       ▲────────┘          └────▶ undo ──▶ over
///       └─▶ holding ─▶ over
///
/// A step leaves out what its `Dependence` does not need. Most are over after `first`.
enum Stage: Equatable {
    /// So many parts have not answered, and the others have reported this.
    case running(Phase, awaited: Int, Outcome)
    case deciding
    case holding(Outcome)
    case over(Outcome)

    enum Event: Equatable {
        case answered(Outcome)
        /// So many parts have something to write; nil if the keys have to be read again.
        case decided(writers: Int?)
        case letGo
    }

    /// What the origin has to do.
    enum Next: Equatable {
        case wait
        case run(Phase)
        case decide
        case hold
        /// The parts have released their keys themselves.
        case reply
        case replyAndRelease
        case release
    }

    /// One more answer, and all parts have their keys.
    var awaitsLastLock: Bool { if case .running(.first, awaited: 1, _) = self { true } else { false } }

    var outcome: Outcome {
        switch self {
        case .running(_, _, let outcome), .holding(let outcome), .over(let outcome): outcome
        case .deciding: .done
        }
    }

    /// Nil, and no change, if the event cannot happen in this stage.
    mutating func handle(_ event: Event, _ dependence: Dependence, partCount: Int) -> Next? {
        let (stage, next): (Stage, Next)
        func run(_ phase: Phase, _ outcome: Outcome = .done) -> (Stage, Next) {
            (.running(phase, awaited: partCount, outcome), .run(phase))
        }
        switch (self, event) {
        case (.running(let phase, let awaited, let before), .answered(let outcome)) where awaited > 1:
            (stage, next) = (.running(phase, awaited: awaited - 1, max(before, outcome)), .wait)
        case (.running(let phase, _, let before), .answered(let last)):
            let outcome = max(before, last)
            (stage, next) =
                switch (phase, outcome, dependence) {
                case (.apply, _, _), (.undo, _, _), (_, _, .alone): (.over(outcome), .reply)
                case (_, .unwanted, _): (.over(outcome), .release)
                case (_, _, .held): (.holding(outcome), .hold)
                case (_, .noRoom, _), (_, .busy, _): run(.undo, outcome)
                case (_, .needsTime, _): run(.read)
                case (_, .aborted, _), (_, _, .independent): (.over(outcome), .replyAndRelease)
                case (.store, _, _), (_, _, .together): run(.apply)
                case (_, _, .planned): (.deciding, .decide)
                }
        case (.deciding, .decided(let writers)):
            (stage, next) =
                switch writers {
                case nil: run(.read)
                case 0: (.over(.done), .replyAndRelease)
                case 1: run(.apply)
                default: run(.store)
                }
        case (.running(.first, let awaited, _), .letGo) where dependence == .held:
            (stage, next) = (.running(.first, awaited: awaited, .unwanted), .wait)
        case (.holding(let outcome), .letGo): (stage, next) = (.over(outcome), .release)
        default: return nil
        }
        self = stage
        return next
    }
}
