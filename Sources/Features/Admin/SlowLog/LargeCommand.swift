import CommandSpecs
import Configuration
import Hooks
import Keyspace
import Synchronization
import Wire

/// A command whose request or reply belongs in COMMANDLOG, on its way to the core of its client.
package struct LargeCommand: Sendable {
    fileprivate let request: SlowRequest
    fileprivate let sizes: [(log: CommandLogKind, bytes: Int, entriesMax: Int)]

    /// Nil if neither is large enough.
    package init?(_ traffic: Traffic, _ arguments: Arguments, settings: TrafficSettings) {
        guard !traffic.isPart,
            max(traffic.requestBytes, traffic.replyBytes)
                >= min(settings.largeRequests.bytesMin, settings.largeReplies.bytesMin),
            !CommandTable.profile(of: traffic.command).flags.contains(.skipSlowlog)
        else { return nil }
        sizes = [(CommandLogKind.largeRequest, traffic.requestBytes), (.largeReply, traffic.replyBytes)]
            .filter { $1 >= settings.log($0).bytesMin }.map { ($0, $1, settings.log($0).entriesMax) }
        guard !sizes.isEmpty else { return nil }
        request = SlowRequest(traffic.command, arguments, within: settings.entryLimits)
    }
}

extension TrafficSettings {
    func log(_ kind: CommandLogKind) -> Log { kind == .largeRequest ? largeRequests : largeReplies }
}

extension Administration {
    /// Adds the entries on the core of the client. `address` and `name` are empty if the client has gone.
    package mutating func log(_ command: LargeCommand, address: String, name: [UInt8], at now: UnixMillis) {
        for (log, bytes, entriesMax) in command.sizes {
            let entry = SlowLogEntry(
                id: shared.largeLogIDs.value.add(1, ordering: .relaxed).oldValue,
                seconds: now.rawValue / 1000,
                micros: Int64(bytes), arguments: command.request.words, address: address,
                clientName: Array(name.prefix(SlowLog.nameBytesMax)))
            largeLogs[log, default: SlowLog()].add(entry, keeping: entriesMax)
        }
    }
}
