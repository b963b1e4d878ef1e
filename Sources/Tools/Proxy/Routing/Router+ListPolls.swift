import Commands
import Reactor
import Wire

/// BLPOP or BRPOP of lists in several slots, which is how job queues read their priorities.
///
/// Blocking on every slot at once could pop two elements. So each round tries the lists in order, one at a time, and
/// then blocks briefly on one of them.
struct ListPoll {
    static let roundMillis: UInt64 = 100

    let lists: [[UInt8]]
    let popsLeft: Bool
    /// The list to block on: the one that last had an element for this client.
    let likeliest: Int
    /// Nil for never.
    let deadline: Instant?
    /// The list that is being tried; `lists.count` while blocking.
    var position = 0
    /// It has found all lists empty once, so it ends as soon as its client leaves.
    var hasBlocked = false
}

extension Router {
    func pollLists(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        guard let seconds = FloatText.parse(arguments[arguments.count - 1]), seconds < 9e15 else {
            return refuse(client, "ERR timeout is not a float or out of range")
        }
        guard seconds >= 0 else { return refuse(client, "ERR timeout is negative") }
        let lists = Array(arguments.words.dropFirst().dropLast())
        let poll = ListPoll(
            lists: lists, popsLeft: spec.id == .blpop,
            likeliest: lists.firstIndex { Slot.checksum($0.span.raw) == client.lastPoppedList } ?? 0,
            deadline: seconds == 0 ? nil : now.advanced(byMillis: UInt64(min(seconds, 1e9) * 1000)))
        let request = makeRequest(for: client)
        client.enqueue(request, .everything, bytes: lists.reduce(0) { $0 + $1.count })
        send(request, asStepOf: poll)
        return true
    }

    /// Takes the request over if it is a poll. `reply` is not an error.
    func continuePoll(of request: Request, after reply: RawSpan) -> Bool {
        guard var poll = request.details.poll, let client = request.client, !client.isClosed else {
            return false
        }
        let wasBlocking = poll.position == poll.lists.count
        if case .element(let element) = ReplyElement.read(reply, at: 0), element.isNull {
            poll.position = wasBlocking ? 0 : poll.position + 1
            if poll.position == poll.lists.count, let deadline = poll.deadline, now >= deadline {
                complete(request) { $0.nullArray() }
            } else if client.isLeaving, poll.hasBlocked || poll.position == poll.lists.count {
                close(client)
            } else {
                send(request, asStepOf: poll)
            }
            return true
        }
        if wasBlocking { return false }
        let list = poll.lists[poll.position]
        client.lastPoppedList = Slot.checksum(list.span.raw)
        var pair = ReplyWriter()
        pair.array(2)
        pair.bulk(bytes: list)
        pair.raw(reply)
        complete(request, bytes: pair.buffer.bytes)
        return true
    }

    private func send(_ request: Request, asStepOf poll: ListPoll) {
        let blocks = poll.position == poll.lists.count
        let list = poll.lists[blocks ? poll.likeliest : poll.position]
        var words = [Array(((blocks ? "B" : "") + (poll.popsLeft ? "LPOP" : "RPOP")).utf8), list]
        if blocks {
            let left = poll.deadline.map { $0.nanoseconds(since: now) / 1_000_000 } ?? .max
            // Redis rounds down to milliseconds, and 0 means for ever.
            words.append(Array("\(Double(min(max(left, 2), ListPoll.roundMillis)) / 1000)".utf8))
        }
        request.details.poll = poll
        if blocks { request.details.poll?.hasBlocked = true }
        request.command.removeAll()
        request.command.append(words: words)
        (request.state.slot, request.state.started) = (Slot.of(key: list.span.raw), now)
        (request.state.mayBlock, request.state.isBlocked) = (blocks, blocks || poll.hasBlocked)
        dispatch(request)
    }
}
