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
    /// Runs work that may block on the given thread, and delivers its result to this core.
    case runBlocking(on: DiskThread, @Sendable () -> Message)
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
package typealias Actions<Message: Sendable, Request> = ActionQueue<Action<Message, Request>>

/// The queue behind `Actions`. It is inlinable because an unspecialised call takes hundreds of instructions, and eviction makes
/// several in each turn.
@usableFromInline package struct ActionQueue<Element> {
    @usableFromInline var list: [Element] = []
    @usableFromInline var taken = 0

    package init() {}

    @inlinable package var isEmpty: Bool { list.isEmpty }

    @inlinable package mutating func append(_ action: Element) { list.append(action) }

    package mutating func request<Message, Request>(_ request: Request)
    where Element == Action<Message, Request> {
        append(.request(request))
    }

    package mutating func reply<Message, Request>(
        to pending: PendingReply, _ write: (inout ReplyWriter) -> Void
    ) where Element == Action<Message, Request> {
        var reply = ReplyWriter(version: pending.version)
        write(&reply)
        append(.reply(pending, reply.buffer.bytes.copied()))
    }

    /// Takes the oldest. Carrying it out may add more.
    @inlinable package mutating func next() -> Element? {
        guard taken < list.count else { return nil }
        let action = list[taken]
        taken += 1
        if taken == list.count {
            list.removeAll(keepingCapacity: list.capacity <= 1024)
            taken = 0
        }
        return action
    }

    /// Takes all, as a test does in place of Node.
    package mutating func takeAll() -> [Element] {
        var all: [Element] = []
        while let action = next() { all.append(action) }
        return all
    }
}
