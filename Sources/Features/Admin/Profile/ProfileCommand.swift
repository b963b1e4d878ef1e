import Access
import ClusterProtocol
import CommandSpecs
import Keyspace
import Reactor
import Synchronization
import Wire

/// HOTKEYS START, STOP, GET and RESET. The node's session changes first; then every core follows, and the client gets its reply.
package struct ProfileCommand: Sendable {
    private let wantsResult: Bool

    /// Nil if it has written the reply.
    /// - Parameter served: the node's slots; nil outside cluster mode.
    package init?(
        _ subcommand: SubcommandID, _ arguments: Arguments, shared: SharedAdministration, served: SlotSet?,
        at now: UnixMillis,
        reply: inout ReplyWriter
    ) {
        wantsResult = subcommand == .hotkeysGet
        let words = arguments.texts(from: 2)
        do throws(ProfileOptions.Failure) {
            let options = subcommand == .hotkeysStart ? try ProfileOptions(words, served: served) : nil
            let hasSession = try shared.profileSession.withLock { session throws(ProfileOptions.Failure) in
                let isActive = session?.isActive(at: now) == true
                if let options {
                    guard !isActive else { throw .init("hotkey tracking session already in progress") }
                    session = ProfileSession(options, served: served, at: now)
                } else if subcommand == .hotkeysReset {
                    guard !isActive else {
                        throw .init("hotkey tracking session in progress, stop tracking first")
                    }
                    session = nil
                } else if subcommand == .hotkeysStop {
                    guard isActive else { return false }
                    session?.stop(at: now)
                }
                return true
            }
            if hasSession { return }
            reply.null()
        } catch {
            reply.error(error.text)
        }
        return nil
    }

    /// - Parameter user: is shown only the keys that it may read.
    package func write(
        _ answers: [KeyProfile?], for user: User, at now: UnixMillis, to reply: inout ReplyWriter
    ) {
        guard wantsResult else { return reply.ok() }
        guard let session = answers.compactMap({ $0?.session }).max(by: { $0.startMillis < $1.startMillis })
        else {
            return reply.null()
        }
        let (cores, options) = (answers.compactMap { $0 }.filter { $0.session === session }, session.options)
        let totals = Self.totals(session, cores, at: now)
        var lists: [(name: String, keys: [(key: [UInt8], value: UInt64)])] = []
        func top(_ tables: [HeavyKeys]) -> [(key: [UInt8], value: UInt64)] {
            HeavyKeys.top(options.keyCount, of: tables) { user.mayRead(key: $0.span.raw) }
        }
        if options.measuresTime {
            lists.append(
                ("by-cpu-time-us", top(cores.map(\.byTime)).map { ($0.key, UInt64(Cycles.micros($0.value))) })
            )
        }
        if options.measuresBytes { lists.append(("by-net-bytes", top(cores.map(\.byBytes)))) }

        reply.array(1)
        reply.map(3 + totals.count + lists.count)
        reply.bulk("tracking-active" as StaticString)
        reply.integer(session.isActive(at: now) ? 1 : 0)
        reply.bulk("sample-ratio" as StaticString)
        reply.integer(options.sampleRatio)
        reply.bulk("selected-slots" as StaticString)
        Self.write(session.slots.ranges, to: &reply)
        for (name, value) in totals {
            reply.bulk(name)
            reply.integer(value)
        }
        for (name, keys) in lists {
            reply.bulk(name)
            reply.array(2 * keys.count)
            for (key, value) in keys {
                reply.bulk(key.span.raw)
                reply.integer(Int64(clamping: value))
            }
        }
    }

    private static func write(_ ranges: [ClosedRange<Int>], to reply: inout ReplyWriter) {
        reply.array(ranges.count)
        for range in ranges {
            reply.array(min(2, range.count))
            reply.integer(range.lowerBound)
            if range.count > 1 { reply.integer(range.upperBound) }
        }
    }

    /// In Redis's order; which there are depends on the options.
    private static func totals(_ session: ProfileSession, _ cores: [KeyProfile], at now: UnixMillis) -> [(
        String, Int64
    )] {
        func sum(_ part: (KeyProfile) -> KeyProfile.Cost) -> (micros: Int64, bytes: Int64) {
            let cost = cores.reduce(KeyProfile.Cost()) { $0 + part($1) }
            return (Int64(Cycles.micros(cost.cycles)), Int64(clamping: cost.bytes))
        }
        let (all, selected, sampled, options) = (sum(\.all), sum(\.selected), sum(\.sampled), session.options)
        let hasSlots = options.slots != nil
        let isSampled = hasSlots && options.sampleRatio > 1
        let end = min(now.rawValue, session.endMillis.load(ordering: .relaxed))
        let user = cores.reduce(0) { $0 + $1.threadTime.user - $1.threadTimeAtStart.user }
        let system = cores.reduce(0) { $0 + $1.threadTime.system - $1.threadTimeAtStart.system }
        let fields: [(name: String, value: Int64, isShown: Bool)] = [
            ("sampled-commands-selected-slots-us", sampled.micros, isSampled),
            ("all-commands-selected-slots-us", selected.micros, hasSlots),
            ("all-commands-all-slots-us", all.micros, true),
            ("net-bytes-sampled-commands-selected-slots", sampled.bytes, isSampled),
            ("net-bytes-all-commands-selected-slots", selected.bytes, hasSlots),
            ("net-bytes-all-commands-all-slots", all.bytes, true),
            ("collection-start-time-unix-ms", session.startMillis, true),
            ("collection-duration-ms", max(0, end - session.startMillis), true),
            ("total-cpu-time-user-ms", Int64(user) / 1000, options.measuresTime),
            ("total-cpu-time-sys-ms", Int64(system) / 1000, options.measuresTime),
            ("total-net-bytes", all.bytes, options.measuresBytes),
        ]
        return fields.filter(\.isShown).map { ($0.name, $0.value) }
    }
}
