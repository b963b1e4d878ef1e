import Keyspace
import Wire

/// The members that a `SetAlgebra` command has found so far.
struct AlgebraResult: Sendable {
    private let request: AlgebraRequest
    /// Empty if the command only counts.
    private var members: [SetAlgebra.Member] = []
    /// Of a union: where each name is in `members`.
    private var places: [[UInt8]: Int] = [:]
    private var count = 0
    /// A lower bound on the length of a reply that lists them.
    private var replyBytes = 0

    init(for request: AlgebraRequest) { self.request = request }

    /// Whether the LIMIT of SINTERCARD or ZINTERCARD is reached.
    var isComplete: Bool { count >= request.limit }

    /// Whether the reply will be longer than `room` bytes.
    func exceeds(_ room: Int) -> Bool {
        if case .members = request.result { replyBytes > room } else { false }
    }

    /// Adds a member that is not there yet.
    mutating func append(_ name: [UInt8], score: Double) {
        count += 1
        if case .count = request.result { return }
        members.append(SetAlgebra.Member(name: name, score: score))
        replyBytes += name.count + 6
    }

    /// Adds a member, or aggregates its score if it is there.
    mutating func merge(_ name: [UInt8], score: Double) {
        if let place = places[name] {
            members[place].score = request.aggregate.combine(members[place].score, score)
        } else {
            places[name] = members.count
            append(name, score: score)
        }
    }

    /// Writes the reply, and returns the write of a STORE form.
    mutating func finish(_ call: borrowing Call, _ reply: inout ReplyWriter) -> Decision {
        places = [:]
        defer { members = [] }
        switch request.result {
        case .count: reply.integer(min(count, request.limit))
        case .members where request.hasScores:
            reply.members(count, withScores: request.repliesScores)
            members.sort {
                $0.score == $1.score ? $0.name.lexicographicallyPrecedes($1.name) : $0.score < $1.score
            }
            for member in members where !reply.isOverLimit {
                let name = member.name
                reply.member(name.span.raw, score: request.repliesScores ? member.score : nil)
            }
        case .members:
            reply.set(count)
            for name in members.lazy.map(\.name) { reply.bulk(name.span.raw) }
        case .stored(let event):
            var image = CollectionImage(kind: request.hasScores ? .sortedSet : .set)
            for member in members {
                let name = member.name
                if request.hasScores {
                    image.append(name.span.raw, score: member.score)
                } else {
                    image.append(name.span.raw)
                }
            }
            reply.integer(count)
            return .write([
                .storing(image, at: 1, of: call, event: event, request.hasScores ? .sortedSet : .set)
            ])
        }
        return .done
    }
}
