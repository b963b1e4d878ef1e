import Keyspace
import Wire

/// The members that a `SetAlgebra` command has found so far.
struct AlgebraResult: Sendable {
    private let request: AlgebraRequest
    /// Empty if the command only counts.
    private var members = MemberList()
    /// Members that were only counted.
    private var counted = 0

    init(for request: AlgebraRequest) { self.request = request }

    /// Whether the LIMIT of SINTERCARD or ZINTERCARD is reached.
    var isComplete: Bool { counted >= request.limit }

    /// Whether the reply will be longer than `room` bytes.
    func exceeds(_ room: Int) -> Bool {
        if case .members = request.result { members.nameBytes + 6 * members.count > room } else { false }
    }

    /// Adds members that are not there yet.
    mutating func append(_ found: MemberList) {
        if case .count = request.result { counted += found.count } else { members.append(contentsOf: found) }
    }

    /// Adds members of a source to a union, and aggregates the scores of those that are there.
    mutating func merge(_ more: MemberList, of source: Int) {
        members.merge(more) { [request] in request.united($0, $1, in: source) }
    }

    mutating func merge(_ view: CollectionView, ranks: Range<Int>, of source: Int) {
        members.merge(view, ranks: ranks) { [request] in request.united($0, $1, in: source) }
    }

    /// Writes the reply, and returns the write of a STORE form.
    mutating func finish(_ call: borrowing Call, _ reply: inout ReplyWriter) -> [KeyWrite] {
        members.dropIndex()
        defer { members = MemberList() }
        switch request.result {
        case .count: reply.integer(min(counted, request.limit))
        case .members:
            if request.hasScores {
                reply.members(members.count, withScores: request.repliesScores)
                members.sort()
            } else {
                reply.set(members.count)
            }
            write(members, to: &reply)
        case .stored(let event):
            reply.integer(members.count)
            let image = members.image(request.hasScores ? .sortedSet : .set)
            return [.storing(image, at: 1, of: call, event: event, request.hasScores ? .sortedSet : .set)]
        }
        return []
    }

    private func write(_ members: MemberList, to reply: inout ReplyWriter) {
        for place in 0..<members.count where !reply.isOverLimit {
            reply.member(
                members.name(at: place), score: request.repliesScores ? members.score(at: place) : nil)
        }
    }
}
