import CacheTables
import Commands
import Configuration
import Keyspace
import PubSub
import Reactor
import Wire

extension CoreState {
    private static var windowMillis: UInt64 { 500 }

    /// This core's most requested keys, fastest first.
    func hotKeys(count: Int = .max, onlyHot: Bool = false) -> [HotKey] {
        let threshold = HotKeySketch.Threshold(
            minRate: tuning.caching.hotRateMin, factor: tuning.caching.hotFactor, keyCount: shard.keyCount)
        let keys = shard.observation.sketch?.top(threshold, onlyHot: onlyHot) ?? []
        return keys.count <= count ? keys : Array(keys.prefix(count))
    }

    /// HOTKEYS [COUNT count]
    mutating func performHotKeys(_ index: Int, _ call: borrowing Call) -> Progress {
        let arguments = call.arguments
        guard arguments.count == 1 || arguments.count == 3 && arguments[1].spells("count") else {
            connections[index].reply.syntaxError()
            return .goOn
        }
        guard let count = arguments.count == 1 ? 10 : Decimal.parse(arguments[2]), 1...1000 ~= count else {
            connections[index].reply.error("ERR COUNT must be from 1 to 1000" as StaticString)
            return .goOn
        }
        let socket = connections[index].socket
        return askAllCores(slot: index) {
            $0.hotKeys()
        } finish: { state, found, reply in
            let visible = found.joined().filter {
                state.isCurrent(socket) && state.mayReveal($0.key, to: index)
            }
            let top = visible.sorted { $0.rate > $1.rate }.prefix(Int(count))
            reply.array(top.count)
            for hot in top {
                let key = hot.key
                reply.array(5)
                reply.bulk(key.span.raw)
                for number in [hot.database, hot.rate, hot.writeRate, hot.isHot ? 1 : 0] {
                    reply.integer(number)
                }
            }
        }
    }

    mutating func closeHotKeyWindow() {
        let millis =
            caching.windowStart == .past ? 0 : instant.nanoseconds(since: caching.windowStart) / 1_000_000
        (caching.windowStart, caching.windowEnd) = (instant, instant.advanced(byMillis: Self.windowMillis))
        shard.observation.sketch?.closeWindow(millis: Int(millis))
        if node.subscriptions.listeningCoreCount > 0 { announceHotKeys() }
    }

    /// A key is announced when it becomes hot, and then at every other window.
    private mutating func announceHotKeys() {
        let recent = exchange(&caching.announcedAt, with: [:])
        var news: [HotKey] = []
        for hot in hotKeys(onlyHot: true) {
            let key = hot.key
            let name = LeaseName(hash: shard.hash(key.span.raw).rawValue, database: hot.database)
            if let last = recent[name], instant < last.advanced(byMillis: 2 * Self.windowMillis) {
                caching.announcedAt[name] = last
            } else {
                caching.announcedAt[name] = instant
                news.append(hot)
            }
        }
        guard !news.isEmpty else { return }
        caching.announcements += news.count
        onEveryCore { [news] in $0.announce(news) }
    }

    /// Only to subscribers of the channel itself: those of a pattern such as `*` have not asked for key names.
    private mutating func announce(_ news: [HotKey]) {
        let subscribers = pubsub.subscriptions.clients(of: HotKey.channel, .channel)
        for hot in news where !subscribers.isEmpty {
            var frame = ReplyWriter(version: .v2)
            Publication(channel: HotKey.channel, payload: hot.announcement).writeFrame(
                matching: nil, to: &frame)
            for index in subscribers where !connections[index].isLeaving && mayReveal(hot.key, to: index) {
                sendFrame(frame.buffer.bytes, to: index)
            }
        }
    }
}
