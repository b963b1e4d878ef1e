import Keyspace

/// Keeps the keys of a shard from expiring after a time, until it is given to `ExpiryPins.end`. It cannot be copied, so it ends once.
struct ExpiryPin: ~Copyable {
    fileprivate let number: UInt64
}

/// The earlier times at which steps and shares of waves have yet to see a shard's keys. Lives on the shard's core.
///
/// It also keeps their part of the count that other cores read (`Inbox.fencedCount`), so the two cannot differ.
/// Bound: one for each place in the lock table.
struct ExpiryPins {
    /// Oldest first.
    private var pins: [(number: UInt64, time: UnixMillis, isFenced: Bool)] = []
    /// Pins that begin from now on have this number or a higher one.
    private(set) var mark: UInt64 = 0
    private let inbox: Inbox

    init(inbox: Inbox) { self.inbox = inbox }

    var isEmpty: Bool { pins.isEmpty }

    /// - Parameter isFenced: the time is that of a fence, so other shards run their parts at it too.
    mutating func begin(at time: UnixMillis, isFenced: Bool) -> ExpiryPin {
        pins.append((mark, time, isFenced))
        if isFenced { inbox.countFenced(1) }
        mark += 1
        return ExpiryPin(number: mark - 1)
    }

    mutating func end(_ pin: consuming ExpiryPin?) {
        guard let pin = consume pin else { return }
        let index = firstIndex(from: pin.number)
        precondition(
            index < pins.count && pins[index].number == pin.number,
            "a pin ends on the core where it began")
        if pins.remove(at: index).isFenced { inbox.countFenced(-1) }
    }

    /// The latest time, up to `now`, at which keys may expire by themselves.
    func timeToExpire(at now: UnixMillis) -> UnixMillis { pins.reduce(now) { min($0, $1.time) } }

    /// The time of the first wave that has begun to wait since a `mark`. What was queued at that mark may be ahead of the wave, and must
    /// not expire a key that is alive for the wave on other shards.
    func timeOfWave(since mark: UInt64) -> UnixMillis? {
        pins[firstIndex(from: mark)...].first { $0.isFenced }?.time
    }

    private func firstIndex(from number: UInt64) -> Int {
        var (low, high) = (0, pins.count)
        while low < high {
            let middle = (low + high) / 2
            if pins[middle].number < number { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
