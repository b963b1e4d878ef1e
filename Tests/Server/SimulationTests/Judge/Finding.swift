/// What the judge has found wrong with a run.
struct Finding: Error, CustomStringConvertible {
    enum Rule: String, CaseIterable, Sendable {
        case order = "No serial history explains the order of the requests"
        case reply = "A reply is not that of the serial history"
        case early = "A request has run ahead of the clock, or a key has gone before its deadline"
        case stale = "A request has run at a time before its arrival"
        case ttl = "A TTL does not count from when its command ran"
        case oneTime = "A request has run at several times"
        case copy = "A copy is no state of the history"
        case message = "A client has not been told of a write"
        case limit = "A memory limit was passed"
        case excess = "A node at rest stays above a limit"
        case needlessEviction = "A key was evicted for bytes in flight"
        case victim = "A key was evicted against the policy"
        case refusal = "A write has got OOM without a reason"
        case slowReply = "A request has waited for the eviction of more than writes have added"
        case idleWait = "A request has waited while nothing happened"
        case count = "A count of memory differs from a recount"
        case token = "A version or lease does not follow the writes to its key"
        case unanswered = "Something does not end"
        case leftOver = "Something is left at rest"
        case gauge = "A gauge of INFO is wrong"
    }

    let rule: Rule
    let detail: String

    init(_ rule: Rule, _ detail: String) { (self.rule, self.detail) = (rule, detail) }

    var description: String { "\(rule.rawValue): \(detail)" }
}
