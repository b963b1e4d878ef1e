import Wire

/// A reading of a hybrid logical clock: milliseconds in the upper 48 bits, a counter in the lower 16. The writer breaks ties.
package struct Stamp: Comparable, Hashable, Sendable {
    package var time: UInt64
    /// Drawn at random by each core; 0 for an expiry.
    package var writer: UInt32

    package static let zero = Stamp(time: 0, writer: 0)

    package init(time: UInt64, writer: UInt32) {
        self.time = time
        self.writer = writer
    }

    package static func time(atMillis millis: Int64) -> UInt64 { UInt64(min(max(0, millis), 1 << 46)) << 16 }

    package static func < (left: Stamp, right: Stamp) -> Bool {
        (left.time, left.writer) < (right.time, right.writer)
    }
}

/// All that a region knows of one merged key. `merge` is commutative, associative and idempotent, so regions that have seen the
/// same states agree, whatever the order and however often.
///
/// The value and the expiry are each last-write-wins; having two stamps lets EXPIRE leave a counter alone. Increments are kept
/// beside the value as one running total per writer, and a SET or DEL drops the totals that began before it.
package struct MergeState: Equatable, Sendable {
    package struct Contribution: Equatable, Sendable {
        package var created: Stamp
        package var updated: UInt64
        package var total: Int64
    }

    /// An INCR that would need more is recorded as a SET of its result.
    package static let contributionsMax = 256

    package var stamp = Stamp.zero
    /// Nil: deleted.
    package var value: [UInt8]?
    /// Memcached flags or a soft TTL.
    package var tag: UInt64 = 0
    package var expiryStamp = Stamp.zero
    /// In Unix milliseconds.
    package var deadline: Int64?
    /// Oldest first.
    package var contributions: [Contribution] = []

    package init() {}

    /// The time of the latest write.
    package var latest: UInt64 {
        contributions.reduce(max(stamp.time, expiryStamp.time)) { max($0, $1.updated, $1.created.time) }
    }

    var increments: Int64 { contributions.reduce(0) { $0 &+ $1.total } }

    package func isExpired(at now: Int64) -> Bool { deadline.map { $0 < now } ?? false }

    /// What GET returns. A value that is no integer ignores increments.
    package func visible(at now: Int64) -> [UInt8]? {
        if isExpired(at: now) { return nil }
        if contributions.isEmpty { return value }
        guard let bytes = value else { return Array(String(increments).utf8) }
        return Decimal.parse(bytes.span.raw).map { Array(String($0 &+ increments).utf8) } ?? bytes
    }

    package mutating func merge(_ other: MergeState) {
        if valuePrecedes(other) { (stamp, value, tag) = (other.stamp, other.value, other.tag) }
        if expiryStamp < other.expiryStamp
            || (expiryStamp == other.expiryStamp && deadline ?? .min < other.deadline ?? .min)
        {
            (expiryStamp, deadline) = (other.expiryStamp, other.deadline)
        }
        if contributions.isEmpty, other.contributions.isEmpty { return }
        let sorted = (contributions + other.contributions).filter { $0.created > stamp }.sorted {
            $0.created != $1.created
                ? $0.created < $1.created : ($0.updated, $0.total) > ($1.updated, $1.total)
        }
        contributions = []
        for next in sorted where contributions.last?.created != next.created { contributions.append(next) }
    }

    /// At one stamp a value beats its absence, since a region that has evicted the value reports it so.
    private func valuePrecedes(_ other: MergeState) -> Bool {
        if stamp != other.stamp { return stamp < other.stamp }
        guard let theirs = other.value else { return false }
        guard let ours = value else { return true }
        return ours == theirs ? tag < other.tag : ours.lexicographicallyPrecedes(theirs)
    }

    // MARK: Local writes. Each stamp is later than `latest` and, after `settleExpiry`, than the deadline.

    /// SET, or DEL without a value.
    package mutating func set(_ value: [UInt8]?, tag: UInt64 = 0, deadline: Int64? = nil, at stamp: Stamp) {
        (self.stamp, self.value, self.tag) = (stamp, value, value == nil ? 0 : tag)
        (expiryStamp, self.deadline, contributions) = (stamp, deadline, [])
    }

    package mutating func expire(at deadline: Int64?, stamp: Stamp) {
        (expiryStamp, self.deadline) = (stamp, deadline)
    }

    /// False if there is no room for another writer.
    package mutating func add(_ amount: Int64, at stamp: Stamp) -> Bool {
        if let index = contributions.lastIndex(where: { $0.created.writer == stamp.writer }) {
            contributions[index].updated = stamp.time
            contributions[index].total &+= amount
        } else {
            guard contributions.count < Self.contributionsMax else { return false }
            contributions.append(Contribution(created: stamp, updated: stamp.time, total: amount))
        }
        return true
    }

    /// Turns a passed deadline into a DEL whose stamp every region derives alike, so that counters restart together.
    package mutating func settleExpiry(at now: Int64) {
        guard let deadline, deadline < now else { return }
        let time = max(Stamp.time(atMillis: deadline + 1), max(stamp.time, expiryStamp.time) + 1)
        set(nil, at: Stamp(time: time, writer: 0))
    }
}
