import Bounds
import Buffers
import Commands
import Hooks
import Wire

/// What the origin keeps of one turn's divided requests, to put their replies together. Lives on that core; flat, and reused.
///
///     requests    MGET a b c │ MULTI  INCR b  DEL a b  EXEC
///     core 0      MGET a c     EXEC { DEL a }                    shares 0 and 3
///     core 1      MGET b       EXEC { INCR b, DEL b }            shares 1 and 2
///     pieces      0 1 0      │ 2 │ 3 2
///
/// A request has one share for each core that it concerns, among that core's other requests of the turn (`HopBatch`). A share comes back
/// as a row of answers. A piece names the share whose next answer is due, so nothing is looked up. A reply is written when its own
/// shares are back, so a slow core delays only those who have asked it.
///
/// Bound: each request has a place in its connection's `ReplyOrder`.
struct Wave: ~Copyable {
    /// A divided command or transaction.
    struct Request {
        let client: Step.Client
        let isTransaction: Bool
        let isWrite: Bool
        let firstShare: Int
        var commands: Range<Int>
        var sharesAwaited = 0
        /// The share that was refused, if any. Its error is the reply to the request.
        var refusedShare: Int?
    }

    struct Command {
        /// Nil if one core runs it whole.
        let merge: Merge?
        let pieces: Range<Int>
        /// Its place in `copies`, if it is divided.
        let copy: Int
        /// What its slowest share took, if that belongs in the slow log; otherwise 0.
        var slowCycles: UInt64 = 0
        var replyBytes = 0
    }

    private struct Share {
        let request: Int
        /// Where its next answer lies in `bytes`, and the word with that answer's length.
        var start = 0
        var length = 0
    }

    private static var elementsKept: Int { Bound.varied(4096, atLeast: 1) }

    private(set) var requests = ReusedList<Request>()
    private(set) var commands = ReusedList<Command>()
    /// The divided commands as they came, for the journal and the logs.
    var copies = RequestBlock()
    private var shares = ReusedList<Share>()
    /// For each answer of each command, in order: the share that has it, counted from the request's first share.
    private var pieces = ReusedList<UInt16>()
    /// The replies to the shares, each followed by the lengths of its answers.
    private var bytes = ByteBuffer()
    /// The pinned values, by their offsets in `bytes`.
    private var pins: [Int: PinnedValue] = [:]
    /// Pinned values of replies that an error has replaced.
    private var unused: [PinnedValue] = []
    /// Requests that have no reply yet.
    private(set) var awaited = 0
    private(set) var hasWrites = false
    /// What its answers count in the budget for bytes in flight.
    var flightBytes = 0

    @inline(__always) var answerBytes: Int { bytes.count }

    // MARK: Dividing

    /// Begins a request. Its shares and commands follow.
    mutating func begin(for client: Step.Client, isTransaction: Bool, isWrite: Bool) {
        requests.append(
            Request(
                client: client, isTransaction: isTransaction, isWrite: isWrite, firstShare: shares.count,
                commands: commands.count..<commands.count))
        awaited += 1
        if isWrite { hasWrites = true }
    }

    /// Adds a share to the latest request, and returns its number.
    @inline(__always)
    mutating func addShare() -> Int32 {
        requests[requests.count &- 1].sharesAwaited &+= 1
        shares.append(Share(request: requests.count &- 1))
        return Int32(shares.count &- 1)
    }

    /// Adds a command that one share has whole.
    mutating func addCommand(inShare share: UInt16) {
        pieces.append(share)
        endCommand(merge: nil, pieceCount: 1, copy: -1)
    }

    /// Adds a command that is divided as `split` says.
    /// - Parameter shareOfPart: nil if the parts are the request's shares.
    mutating func addCommand(
        _ call: borrowing Call, _ split: borrowing KeySplit, merge: Merge, shareOfPart: [UInt16]?
    ) {
        let start = pieces.count
        if merge == .gather {
            pieces.append(split.keyCount, like: 0) { added in
                for key in added.indices { added[key] = UInt16(truncatingIfNeeded: split.part(ofKey: key)) }
            }
        } else {
            for part in split.cores.indices { pieces.append(UInt16(part)) }
        }
        if let shareOfPart {
            for piece in start..<pieces.count { pieces[piece] = shareOfPart[Int(pieces[piece])] }
        }
        endCommand(merge: merge, pieceCount: pieces.count - start, copy: copies.count)
        var copy = HopRequest(call, of: .nobody, version: .v2)
        copy.isOutside = copies.outside != nil
        copies.append(copy, call.arguments)
    }

    private mutating func endCommand(merge: Merge?, pieceCount: Int, copy: Int) {
        commands.append(Command(merge: merge, pieces: pieces.count - pieceCount..<pieces.count, copy: copy))
        let last = requests.count - 1
        requests[last].commands = requests[last].commands.lowerBound..<commands.count
    }

    // MARK: Answers

    /// A batch has come back in which some shares have been slow.
    mutating func noteSlowCommands(of batch: borrowing HopBatch.Body) {
        for (command, cycles) in batch.slowCommands {
            commands[Int(command)].slowCycles = max(commands[Int(command)].slowCycles, cycles)
        }
    }

    /// Keeps the answers of one share of a batch. Returns its request if that has all of its shares now.
    @inline(__always)
    mutating func take(_ share: Int, at index: Int, of batch: borrowing HopBatch.Body) -> Int? {
        let (start, request, reply) = (bytes.count, shares[share].request, batch.reply(index))
        let answerCount = Int(batch.requests[index].answerCount)
        bytes.append(reply)
        (shares[share].start, shares[share].length) = (start, bytes.count &- 8 &* answerCount)
        if answerCount == 0 { bytes.append(word: UInt64(truncatingIfNeeded: reply.byteCount), length: 8) }
        if batch.requests[index].isRefused { requests[request].refusedShare = share }
        if batch.hasPins { keep(batch.pins(at: index) ?? [], from: start) }
        requests[request].sharesAwaited &-= 1
        return requests[request].sharesAwaited == 0 ? request : nil
    }

    @inline(never)
    private mutating func keep(_ values: [PinnedValue], from start: Int) {
        for value in values { pins[start + value.offset] = value }
    }

    /// Writes the reply to a request into an empty writer, and appends the pinned values that belong into it.
    mutating func write(_ number: Int, to reply: inout ReplyWriter, pinned: inout [PinnedValue]) {
        let request = requests[number]
        awaited -= 1
        if let share = request.refusedShare {
            let error = nextAnswer(of: share)
            return reply.buffer.append(bytes.bytes.extracting(error))
        }
        if request.isTransaction { reply.array(request.commands.count) }
        for command in request.commands {
            let start = reply.buffer.count
            var own: [PinnedValue] = []
            write(commands[command], firstShare: request.firstShare, to: &reply, pinned: &own)
            commands[command].replyBytes = reply.buffer.count - start
            guard !own.isEmpty else { continue }
            commands[command].replyBytes += own.byteCount
            pinned += own
        }
    }

    @inline(__always)
    private mutating func write(
        _ command: Command, firstShare: Int, to reply: inout ReplyWriter, pinned: inout [PinnedValue]
    ) {
        let start = reply.buffer.count
        let failure: Range<Int>?
        switch command.merge {
        case nil:
            let answer = nextAnswer(of: firstShare + Int(pieces[command.pieces.lowerBound]))
            if !pins.isEmpty { pinned = takePins(in: answer, movedTo: start) }
            return reply.buffer.append(bytes.bytes.extracting(answer))
        case .gather: failure = gather(command.pieces, firstShare: firstShare, to: &reply, pinned: &pinned)
        case let merge?: failure = add(command.pieces, as: merge, firstShare: firstShare, to: &reply)
        }
        // An error of any shard is the reply.
        guard let failure else { return }
        unused += exchange(&pinned, with: [])
        reply.buffer.truncate(to: start)
        reply.buffer.append(bytes.bytes.extracting(failure))
    }

    /// The pinned values of an answer that is copied to `start` of a reply.
    @inline(never)
    private mutating func takePins(in answer: Range<Int>, movedTo start: Int) -> [PinnedValue] {
        // An answer with few pinned values has few bytes, or the wave has few pinned values.
        let offsets = answer.count < pins.count ? Array(answer) : pins.keys.filter(answer.contains).sorted()
        return offsets.compactMap { offset in
            var value = pins.removeValue(forKey: offset)
            value?.offset = offset - answer.lowerBound + start
            return value
        }
    }

    /// Writes an array of the answers. Returns the error among them.
    private mutating func gather(
        _ range: Range<Int>, firstShare: Int, to reply: inout ReplyWriter, pinned: inout [PinnedValue]
    ) -> Range<Int>? {
        reply.array(range.count)
        var (piece, failure) = (range.lowerBound, Range<Int>?.none)
        let hasPins = !pins.isEmpty
        while piece < range.upperBound {
            let number = pieces[piece]
            let share = firstShare &+ Int(number)
            let start = shares[share].start
            var (end, length) = (start, shares[share].length)
            // Consecutive answers from one share are copied together, unless there are pinned values.
            repeat {
                end &+= Int(truncatingIfNeeded: bytes.bytes.word(at: length))
                (length, piece) = (length &+ 8, piece &+ 1)
            } while piece < range.upperBound && pieces[piece] == number && !hasPins
            (shares[share].start, shares[share].length) = (end, length)
            if start < end, bytes.bytes.byte(at: start) == UInt8(ascii: "-") { failure = start..<end }
            reply.buffer.append(bytes.bytes.extracting(start..<end))
            guard hasPins, var value = pins.removeValue(forKey: end - 2) else { continue }
            value.offset = reply.buffer.count - 2
            pinned.append(value)
        }
        return failure
    }

    /// Writes the sum of the answers, one array of their elements, or OK. Returns the error among them.
    private mutating func add(
        _ range: Range<Int>, as merge: Merge, firstShare: Int, to reply: inout ReplyWriter
    )
        -> Range<Int>?
    {
        let start = reply.buffer.count
        var (sum, failure) = (0, Range<Int>?.none)
        for piece in range {
            let answer = nextAnswer(of: firstShare + Int(pieces[piece]))
            if isError(answer) { failure = answer }
            guard merge != .ok, failure == nil else { continue }
            let (count, end) = number(at: answer.lowerBound)
            sum += count
            if end < answer.upperBound {
                reply.buffer.append(bytes.bytes.extracting(end..<answer.upperBound))
            }
        }
        switch merge {
        case .sum: reply.integer(sum)
        case .ok: reply.ok()
        case .concatenate:
            var header = ReplyWriter()
            header.array(sum)
            reply.buffer.insert(header.buffer.bytes, at: start)
        case .gather, .draw, .cursor: preconditionFailure("answers of this kind are not added up")
        }
        return failure
    }

    @inline(__always)
    private func isError(_ answer: Range<Int>) -> Bool {
        !answer.isEmpty && bytes.bytes.byte(at: answer.lowerBound) == UInt8(ascii: "-")
    }

    @inline(__always)
    private mutating func nextAnswer(of share: Int) -> Range<Int> {
        let start = shares[share].start
        let end = start &+ Int(truncatingIfNeeded: bytes.bytes.word(at: shares[share].length))
        (shares[share].start, shares[share].length) = (end, shares[share].length &+ 8)
        return start..<end
    }

    /// The count in the first line of an answer, and where that line ends.
    @inline(__always)
    private func number(at start: Int) -> (count: Int, end: Int) {
        var (count, position) = (0, start + 1)
        while case let digit = bytes.bytes.byte(at: position), digit != UInt8(ascii: "\r") {
            (count, position) = (10 * count + Int(digit) - Int(UInt8(ascii: "0")), position + 1)
        }
        return (count, position + 2)
    }

    /// Makes it ready for another turn. Returns the pinned values that no reply has taken.
    mutating func reset() -> [PinnedValue] {
        requests.removeAll(keptMax: Self.elementsKept)
        commands.removeAll(keptMax: Self.elementsKept)
        shares.removeAll(keptMax: Self.elementsKept)
        pieces.removeAll(keptMax: 4 * Self.elementsKept)
        bytes.removeAll(keepingCapacity: bytes.capacity <= Bound.varied(1 << 18, atLeast: 1))
        copies.removeAll()
        hasWrites = false
        if !pins.isEmpty { unused += exchange(&pins, with: [:]).values }
        return exchange(&unused, with: [])
    }
}
