import CacheTables
import Commands
import Configuration
import Hooks
import Keyspace
import Reactor
import Wire

extension CoreCaching {
    private static var windowMillis: UInt64 { 500 }

    /// The shard's most requested keys, fastest first.
    package func hotKeys(of shard: borrowing Shard, count: Int = .max, onlyHot: Bool = false) -> [HotKey] {
        let threshold = HotKeySketch.Threshold(
            minRate: settings.hotRateMin, factor: settings.hotFactor, keyCount: shard.keyCount)
        let keys = shard.observation.sketch?.top(threshold, onlyHot: onlyHot) ?? []
        return keys.count <= count ? keys : Array(keys.prefix(count))
    }

    /// Ends a window of the sketch: announces hot keys, chooses those to copy, and removes expired leases.
    /// - Parameter hasSubscribers: a client of the node has subscribed to something.
    package mutating func closeWindow(on shard: inout Shard, at moment: Moment, hasSubscribers: Bool) {
        let instant = moment.instant
        let millis = windowStart == .past ? 0 : instant.nanoseconds(since: windowStart) / 1_000_000
        (windowStart, windowEnd) = (instant, instant.advanced(byMillis: Self.windowMillis))
        shard.observation.sketch?.closeWindow(millis: Int(millis))
        if hasSubscribers { announceHotKeys(of: shard, at: instant) }
        chooseCopiedKeys(on: &shard, at: moment.now)
        shard.observation.leases.sweep(at: moment.now.rawValue)
        shard.updateObservation()
    }

    /// A key is announced when it becomes hot, and then at every other window.
    private mutating func announceHotKeys(of shard: borrowing Shard, at instant: Instant) {
        let recent = exchange(&announcedAt, with: [:])
        var news: [HotKey] = []
        for hot in hotKeys(of: shard, onlyHot: true) {
            let key = hot.key
            let name = LeaseName(hash: shard.hash(key.span.raw).rawValue, database: hot.database)
            if let last = recent[name], instant < last.advanced(byMillis: 2 * Self.windowMillis) {
                announcedAt[name] = last
            } else {
                announcedAt[name] = instant
                news.append(hot)
            }
        }
        guard !news.isEmpty else { return }
        announcements += news.count
        sendToOtherCores(.hotKeys(news))
        actions.request(.announce(news))
    }
}

/// HOTKEYS [COUNT count]
package struct HotKeysCommand: Sendable {
    private let count: Int

    /// Nil if it has written an error.
    package init?(_ arguments: Arguments, reply: inout ReplyWriter) {
        guard arguments.count == 1 || arguments.count == 3 && arguments[1].spells("count") else {
            reply.syntaxError()
            return nil
        }
        guard let count = arguments.count == 1 ? 10 : Decimal.parse(arguments[2]), 1...1000 ~= count else {
            reply.error("ERR COUNT must be from 1 to 1000" as StaticString)
            return nil
        }
        self.count = Int(count)
    }

    /// - Parameter found: the hot keys of each core.
    package func write(_ found: [[HotKey]], visibility: KeyVisibility, to reply: inout ReplyWriter) {
        let visible = found.joined().filter { visibility.reveals($0) }
        let top = visible.sorted { $0.rate > $1.rate }.prefix(count)
        reply.array(top.count)
        for hot in top {
            let key = hot.key
            reply.array(5)
            reply.bulk(key.span.raw)
            for number in [hot.database, hot.rate, hot.writeRate, hot.isHot ? 1 : 0] { reply.integer(number) }
        }
    }
}
