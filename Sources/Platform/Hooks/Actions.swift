import Wire

/// Something that a feature wants its core to do.
///
/// `Message` is what the feature says to itself, on any core. `Request` is what only this feature asks of Node, which may pass it on to
/// another feature.
package enum Action<Message: Sendable, Request> {
    /// Fills the place of a reply and lets the client go on.
    case reply(PendingReply, [UInt8])
    /// Sends a client bytes that answer no command.
    case push(ClientID, [UInt8])
    case close(ClientID)
    /// Mail to one core keeps its order. Mail to this core arrives a little later too.
    case send(Message, to: CoreID)
    /// To every core, this one included.
    case broadcast(Message)
    case step(AllShardsAction<Message>)
    /// Runs work that may block on the disk thread, or on the given one, and delivers its result to this core.
    case runBlocking(on: DiskThread? = nil, @Sendable () -> Message)
    /// Starts or ends a refusal on this core.
    case setCondition(Conditions, isOn: Bool)
    case request(Request)
}

/// Something that all cores do at one point of the order of all writes.
package struct AllShardsAction<Message: Sendable>: Sendable {
    /// If set, every core gets it first, and the step waits for the writes that were admitted before that.
    package var prepare: Message?
    /// For each core, while no write runs on its shard.
    package var onEachCore: Message
    /// For this core, when all have had theirs.
    package var finish: Message?

    package init(prepare: Message? = nil, onEachCore: Message, finish: Message? = nil) {
        (self.prepare, self.onEachCore, self.finish) = (prepare, onEachCore, finish)
    }
}

/// A feature's actions that have not been carried out yet, oldest first. Node empties it after each call of the feature, so it holds
/// no more than one call adds, and it keeps its memory.
package struct Actions<Message: Sendable, Request> {
    private var list: [Action<Message, Request>] = []
    private var taken = 0

    package init() {}

    /// Stored, so that a turn can ask without a call: the methods run unspecialised, at hundreds of instructions each.
    package private(set) var isEmpty = true

    package mutating func append(_ action: Action<Message, Request>) {
        list.append(action)
        isEmpty = false
    }

    package mutating func request(_ request: Request) { append(.request(request)) }

    package mutating func reply(to pending: PendingReply, _ write: (inout ReplyWriter) -> Void) {
        var reply = ReplyWriter(version: pending.version)
        write(&reply)
        append(.reply(pending, reply.buffer.bytes.copied()))
    }

    /// Takes the oldest. Carrying it out may add more.
    package mutating func next() -> Action<Message, Request>? {
        guard taken < list.count else { return nil }
        let action = list[taken]
        taken += 1
        if taken == list.count {
            list.removeAll(keepingCapacity: list.capacity <= 1024)
            (taken, isEmpty) = (0, true)
        }
        return action
    }

    /// Takes all, as a test does in place of Node.
    package mutating func takeAll() -> [Action<Message, Request>] {
        var all: [Action<Message, Request>] = []
        while let action = next() { all.append(action) }
        return all
    }
}
