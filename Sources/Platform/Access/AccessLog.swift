import Wire

/// ACL LOG: recent denials, and how many there have been.
package struct AccessLog: Sendable {
    /// Where the denied command came from. The raw value is the `context` of ACL LOG.
    package enum Context: String, Sendable {
        case toplevel, multi
        case script = "lua"
    }

    private struct Entry {
        let id: Int
        let reason: Denial.Reason
        let object: [UInt8]
        let context: Context
        let user: String
        let createdMillis: Int64
        var updatedMillis: Int64
        var client: String
        var count = 1
    }

    /// A denial like one of so many recent entries, within so much time, only counts up that entry.
    private static let mergedEntriesMax = 10
    private static let mergedMillisMax: Int64 = 60_000

    /// Oldest first.
    private var entries: ArraySlice<Entry> = []
    private var nextID = 0
    /// Denials since the start or CONFIG RESETSTAT.
    package var totals: [Denial.Reason: Int] = [:]

    package init() {}

    /// - Parameter entriesMax: older entries are dropped beyond this.
    package mutating func record(
        _ denial: Denial, user: String, context: Context, client: String, nowMillis: Int64, entriesMax: Int
    ) {
        totals[denial.reason, default: 0] += 1
        let user = user.utf8.prefix(Denial.objectBytesMax).text
        let similar = entries.suffix(Self.mergedEntriesMax).lastIndex {
            $0.reason == denial.reason && $0.context == context && $0.object == denial.object
                && $0.user == user
                && nowMillis - $0.updatedMillis <= Self.mergedMillisMax
        }
        if let similar {
            var entry = entries.remove(at: similar)
            (entry.count, entry.updatedMillis, entry.client) = (entry.count + 1, nowMillis, client)
            entries.append(entry)
        } else {
            entries.append(
                Entry(
                    id: nextID, reason: denial.reason, object: denial.object, context: context, user: user,
                    createdMillis: nowMillis, updatedMillis: nowMillis, client: client))
            nextID += 1
        }
        entries.removeFirst(max(0, entries.count - entriesMax))
    }

    package mutating func removeAll() { entries = [] }

    /// The reply to ACL LOG: at most `count` entries, newest first.
    package func write(count: Int, nowMillis: Int64, to reply: inout ReplyWriter) {
        let shown = entries.suffix(max(0, count))
        reply.array(shown.count)
        for entry in shown.reversed() {
            reply.map(10)
            reply.bulk("count" as StaticString)
            reply.integer(entry.count)
            for text in ["reason", entry.reason.rawValue, "context", entry.context.rawValue, "object"] {
                reply.bulk(text)
            }
            reply.bulk(entry.object.span.raw)
            for text in ["username", entry.user, "age-seconds"] { reply.bulk(text) }
            reply.double(Double(max(0, nowMillis - entry.updatedMillis)) / 1000)
            for text in ["client-info", entry.client, "entry-id"] { reply.bulk(text) }
            reply.integer(entry.id)
            reply.bulk("timestamp-created" as StaticString)
            reply.integer(entry.createdMillis)
            reply.bulk("timestamp-last-updated" as StaticString)
            reply.integer(entry.updatedMillis)
        }
    }
}
