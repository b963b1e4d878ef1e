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

    var isReplies: Bool {
        switch self {
        case .replies, .appended: true
        case .requests, .step, .control: false
        }
    }
}
