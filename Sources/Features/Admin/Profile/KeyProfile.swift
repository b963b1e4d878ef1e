import ClusterProtocol
import CommandSpecs
import Configuration
import Hooks
import Keyspace
import Reactor
import Service
import Synchronization
import Wire

/// One HOTKEYS START, which any core may read and end.
final class ProfileSession: Sendable {
    let options: ProfileOptions
    /// The slots that the reply names.
    let slots: SlotSet
    let startMillis: Int64
    /// In the future while it runs.
    let endMillis: Atomic<Int64>

    init(_ options: ProfileOptions, served: SlotSet?, at now: UnixMillis) {
        (self.options, slots, startMillis) = (options, options.slots ?? served ?? .all, now.rawValue)
        endMillis = Atomic(options.seconds.map { now.rawValue + Int64($0) * 1000 } ?? .max)
    }

    /// A session that was stopped stays so for a core whose clock is a little behind.
    private let isStopped = Atomic(false)

    func isActive(at now: UnixMillis) -> Bool {
        !isStopped.load(ordering: .relaxed) && now.rawValue < endMillis.load(ordering: .relaxed)
    }

    func stop(at now: UnixMillis) {
        endMillis.store(now.rawValue, ordering: .relaxed)
        isStopped.store(true, ordering: .relaxed)
    }
}

/// What one core has measured in a session.
package struct KeyProfile: Sendable {
    struct Cost {
        var cycles: UInt64 = 0
        var bytes: UInt64 = 0

        static func + (left: Cost, right: Cost) -> Cost {
            Cost(cycles: left.cycles &+ right.cycles, bytes: left.bytes &+ right.bytes)
        }
    }

    let session: ProfileSession
    /// Of all commands, of those in the chosen slots, and of the sample of those.
    private(set) var all = Cost()
    private(set) var selected = Cost()
    private(set) var sampled = Cost()
    private(set) var byTime = HeavyKeys()
    private(set) var byBytes = HeavyKeys()
    /// The core thread's CPU time at the start, and when the core last saw the session active or saw it end.
    let threadTimeAtStart = ProcessReport.threadTime
    private(set) var threadTime = ProcessReport.threadTime
    private(set) var hasEnded = false

    init(_ session: ProfileSession) { self.session = session }

    mutating func update(at now: UnixMillis) {
        guard !hasEnded else { return }
        (threadTime, hasEnded) = (ProcessReport.threadTime, !session.isActive(at: now))
    }

    /// A command's cost is divided evenly among its keys.
    mutating func note(_ traffic: Traffic, _ arguments: Arguments, random: UInt64, at now: UnixMillis) {
        guard session.isActive(at: now) else { return update(at: now) }
        let cost = Cost(cycles: traffic.cycles, bytes: UInt64(traffic.requestBytes + traffic.replyBytes))
        let keys = traffic.command.keyIndices(in: arguments)
        all = all + cost
        guard let first = keys.first,
            session.options.slots?.contains(Int(Slot.of(key: arguments[first]).rawValue)) ?? true
        else { return }
        selected = selected + cost
        guard random % UInt64(session.options.sampleRatio) == 0 else { return }
        sampled = sampled + cost
        for index in keys {
            let key = arguments[index].extracting(first: HeavyKeys.keyBytesMax).copied()
            if session.options.measuresTime { byTime.add(cost.cycles / UInt64(keys.count), to: key) }
            if session.options.measuresBytes { byBytes.add(cost.bytes / UInt64(keys.count), to: key) }
        }
    }
}

extension Administration {
    /// Commands whose request and reply have so many bytes together have to be passed to `note`.
    package func noteworthyBytes(_ settings: TrafficSettings) -> Int {
        profile?.hasEnded == false ? 0 : settings.noteworthyBytes
    }

    package mutating func note(_ traffic: Traffic, _ arguments: Arguments, random: UInt64, at now: UnixMillis)
    {
        profile?.note(traffic, arguments, random: random, at: now)
    }

    /// Takes up the node's latest session, and returns what this core has measured in it.
    package mutating func followProfileSession(at now: UnixMillis) -> KeyProfile? {
        let session = shared.profileSession.withLock { $0 }
        if profile?.session !== session { profile = session.map(KeyProfile.init) }
        profile?.update(at: now)
        return profile
    }
}
