/// What cores say to each other. A message hands over what it names: the sender does not touch it again until it
/// comes back.
enum Message {
    /// A hop: execute these for me.
    case requests(HopBatch)
    /// They are executed; the replies are inside.
    case replies(HopBatch)
    /// A block is in the journal.
    case appended(WaveBlock)
    case step(StepMessage, Step)
    /// A control call or its answer: a closure of Node, beside the data path.
    case control(AnyObject)

    /// Whether it may bring a write that gives a blocked client something.
    @inline(__always) var mayEndWaits: Bool {
        switch self {
        case .requests: true
        case .step(.run(.first), let step): step.mayEndWaits
        default: false
        }
    }

    var isReplies: Bool {
        switch self {
        case .replies, .appended: true
        case .requests, .step, .control: false
        }
    }
}
