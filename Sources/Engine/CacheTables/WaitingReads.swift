import Wire

/// A shard's answer to a read of a missing key under `stampede-prefix`. It is meant for the client's core or for a proxy, never for
/// the client.
///
///     *3  :token  :milliseconds  <the reply for the client>
///
/// The token is 0 if the reader has no lease. A value that must not answer a read that has waited comes in a report too, with neither
/// a token nor time to wait: a first read passes it on, and a repeated one keeps its miss.
package struct MissReport: Equatable {
    /// The lease that the reader has been given; nil if another client has it.
    package var token: Int64?
    /// How long the reader may wait, from its arrival. With 0 it loads the key beside the holder of the lease.
    package let waitMillis: Int64
    /// Where the reply for the client begins.
    package let missStart: Int

    /// Nil for a reply that is no report. No protected read answers with an array otherwise.
    package init?(_ reply: RawSpan) {
        guard !reply.isEmpty, reply.byte(at: 0) == UInt8(ascii: "*"),
            case .element(let header) = ReplyElement.read(reply, at: 0), header.parts == 3,
            case .element(let first) = ReplyElement.read(reply, at: header.end),
            case .element(let second) = ReplyElement.read(reply, at: first.end),
            let token = Decimal.parse(reply.extracting(first.payload)),
            let millis = Decimal.parse(reply.extracting(second.payload)), 0...LeaseTable.millisMax ~= millis
        else { return nil }
        (self.token, waitMillis, missStart) = (token > 0 ? token : nil, token < 0 ? 0 : millis, second.end)
    }

    /// The reply for the client follows.
    package static func writeHeader(token: Int64?, waitMillis: Int64, to reply: inout ReplyWriter) {
        reply.array(3)
        reply.integer(token ?? 0)
        reply.integer(waitMillis)
    }
}

/// The reads of one connection that wait for another client to load their keys. Lives with the connection, in a node or a proxy.
///
/// A waiting read is answered at once, with a miss, but that reply is not sent yet. So all later commands of the connection run as
/// usual, including the write that the read waits for. The first waiting read is repeated, and what that finds replaces its miss:
///
///     output   | +OK | miss | $3 foo | miss | +OK |
///              └sent─┘  ▲ repeated     ▲ its turn comes when the first has its answer
///
/// A read behind a waiting one must not keep a lease. Its client could not start to load, and two connections could wait for each
/// other. It gives the lease back and waits in line, so connections take their leases in the order of their requests.
///
/// Times are milliseconds of a monotonic clock. Bound: `countMax` reads of `distinctMax` different requests; others stay misses.
package struct WaitingReads<Request> {
    /// What equal reads share.
    private final class Question {
        let identity: [UInt8]
        let request: Request
        var readCount = 0
        /// Holds for the reads numbered below `answeredBelow`, which had missed before the repeat was sent. Nil leaves their miss.
        var answer: [UInt8]?
        var answeredBelow = 0

        init(_ identity: [UInt8], _ request: Request) { (self.identity, self.request) = (identity, request) }
    }

    private enum Subject {
        case one(Question)
        case many(WaitingKeys<Request>)
    }

    private struct Read {
        let subject: Subject
        let number: Int
        /// Of its miss; add `shift` for the offset in the output.
        let position: Int
        let length: Int
        let arrival: Int64
        var deadline: Int64
    }

    package static var countMax: Int { 65_536 }
    package static var distinctMax: Int { 1024 }
    /// When a connection has so much output behind a waiting read, its reads stop waiting.
    package static var heldBytesMax: Int { 4 << 20 }
    /// Answers are written, and kept for later reads, up to this many bytes and one answer more.
    private static var answerBytesMax: Int { 256 << 10 }

    private var reads: ArraySlice<Read> = []
    private var questions: [[UInt8]: Question] = [:]
    private var answerBytes = 0
    /// Of all `MGET`s.
    private var keyCount = 0
    /// The reads numbered below this have stood behind one that waited.
    private var waitedBelow = 0
    /// Leases that an `MGET` has to give back before the next repeat is sent.
    private var unwanted: [(request: Request, token: Int64)] = []
    private var nextNumber = 0
    private var shift = 0
    /// While the first read is being repeated: `nextNumber` at the time that was sent.
    private var askedBelow: Int?
    /// The repeat has made the first read a loader, so it keeps its miss.
    private var hasLease = false

    package init() {}

    package var isEmpty: Bool { reads.isEmpty }
    package var count: Int { reads.count }

    /// A read has missed, and `miss` is its reply in the output. Returns whether it waits; if so, a lease that it has is to be
    /// released before the next repeat is sent.
    /// - Parameter identity: equal for requests that have equal replies.
    package mutating func add(
        _ report: MissReport, miss: Range<Int>, identity: [UInt8], at now: Int64, request: () -> Request
    ) -> Bool {
        guard report.waitMillis > 0, report.token == nil || isHeldUp, reads.count < Self.countMax,
            questions.count < Self.distinctMax || questions[identity] != nil
        else { return false }
        let question = questions[identity] ?? Question(identity, request())
        questions[identity] = question
        question.readCount += 1
        reads.append(
            Read(
                subject: .one(question), number: nextNumber, position: miss.lowerBound - shift,
                length: miss.count,
                arrival: now, deadline: now + report.waitMillis))
        nextNumber += 1
        return true
    }

    /// An `MGET` has its reply at this offset of the output, now or later. Returns false if it is left as it is.
    package mutating func add(_ keys: WaitingKeys<Request>, offset: Int, at now: Int64) -> Bool {
        guard reads.count < Self.countMax, keyCount + keys.keyCount <= 4 * WaitingKeys<Request>.countMax
        else { return false }
        keyCount += keys.keyCount
        reads.append(
            Read(
                subject: .many(keys), number: nextNumber, position: offset - shift, length: 0, arrival: now,
                deadline: now))
        nextNumber += 1
        return true
    }

    /// The first read is one of several keys, whose replies are not all in the output yet.
    package var awaitsOutput: Bool {
        if case .many(let keys) = reads.first?.subject { keys.length == nil } else { false }
    }

    private var isHeldUp: Bool {
        if case .many(let keys) = reads.first?.subject, keys.hasWaited { return true }
        return !questions.isEmpty
    }

    package mutating func takeUnwantedLeases() -> [(request: Request, token: Int64)] {
        exchange(&unwanted, with: [])
    }

    /// The request to send next, and until when it may wait. Nil while there is nothing to ask.
    package var nextRepeat: (request: Request, deadline: Int64)? {
        guard askedBelow == nil, let read = reads.first, !isAnswered(read) else { return nil }
        switch read.subject {
        case .one(let question): return (question.request, read.deadline)
        case .many(let keys): return keys.nextRepeat
        }
    }

    /// `nextRepeat` is being sent. Its reply goes to `receive`.
    package mutating func beginRepeat() { askedBelow = nextNumber }

    /// Takes the reply to the repeat. Returns false if the read goes on waiting.
    package mutating func receive(_ reply: RawSpan, at now: Int64) -> Bool {
        guard let below = askedBelow.take(), let read = reads.first else { return true }
        switch read.subject {
        case .one(let question):
            waitedBelow = nextNumber
            return receive(reply, to: question, of: read, below: below, at: now)
        case .many(let keys):
            if read.number < waitedBelow { keys.hasWaited = true }
            if keys.hasWaited { waitedBelow = nextNumber }
            return keys.receive(reply, arrival: read.arrival, at: now, releasing: &unwanted)
        }
    }

    private mutating func receive(
        _ reply: RawSpan, to question: Question, of read: Read, below: Int, at now: Int64
    ) -> Bool {
        let report = MissReport(reply)
        hasLease = report?.token != nil || report?.waitMillis == 0
        if hasLease { return true }
        if let report, now < read.arrival + report.waitMillis {
            reads[reads.startIndex].deadline = read.arrival + report.waitMillis
            return false
        }
        if answerBytes > Self.answerBytesMax {
            for other in questions.values { forgetAnswer(of: other) }
        }
        forgetAnswer(of: question)
        (question.answer, question.answeredBelow) = (report == nil ? reply.copied() : nil, below)
        answerBytes += question.answer?.count ?? 0
        return true
    }

    /// Replaces the misses of the first reads by their answers. Returns whether the output has changed.
    package mutating func writeAnswers(into output: inout ByteBuffer) -> Bool {
        var answered = ByteBuffer()
        var copied = 0
        while let read = reads.first, answered.count < Self.answerBytesMax {
            let start = read.position + shift
            if case .many(let keys) = read.subject, start < output.count {
                keys.open(output.bytes.from(start))
            }
            guard isAnswered(read) else { break }
            for (range, value) in removeFirst(read) {
                answered.append(output.bytes.extracting(copied..<start + range.lowerBound))
                answered.append(value)
                copied = start + range.upperBound
            }
        }
        // A slice keeps the elements that it has dropped.
        if reads.startIndex > reads.count { reads = Array(reads)[...] }
        guard copied > 0 else { return false }
        shift += answered.count - copied
        answered.append(output.bytes.from(copied))
        swap(&answered, &output)
        return true
    }

    /// Returns what is to be replaced in its reply.
    private mutating func removeFirst(_ read: Read) -> [(range: Range<Int>, value: [UInt8])] {
        reads.removeFirst()
        switch read.subject {
        case .many(let keys):
            keyCount -= keys.keyCount
            return keys.replacements
        case .one(let question):
            let answer = exchange(&hasLease, with: false) ? nil : question.answer
            question.readCount -= 1
            if question.readCount == 0 {
                forgetAnswer(of: question)
                questions[question.identity] = nil
            }
            return answer.map { [(0..<read.length, $0)] } ?? []
        }
    }

    /// How much of the output may be sent; nil for all.
    package var sendableBytes: Int? { reads.first.map { $0.position + shift } }

    /// So many bytes have left the front of the output.
    package mutating func noteSent(_ count: Int) { shift -= count }

    private func isAnswered(_ read: Read) -> Bool {
        switch read.subject {
        case .one(let question): hasLease || read.number < question.answeredBelow
        case .many(let keys): keys.isAnswered
        }
    }

    private mutating func forgetAnswer(of question: Question) {
        answerBytes -= question.answer?.count ?? 0
        (question.answer, question.answeredBelow) = (nil, 0)
    }
}
