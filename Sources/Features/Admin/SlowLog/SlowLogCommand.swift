import Commands
import Keyspace
import Synchronization
import Wire

/// A subcommand of SLOWLOG.
package enum SlowLogCommand: Sendable {
    case get(countMax: Int)
    case length(countMax: Int)
    case reset

    /// One core's entries.
    package struct Answer: Sendable {
        fileprivate let entries: [SlowLogEntry]
    }

    /// - Parameter entriesMax: `slowlog-max-len`. Each core keeps that many, and the reply shows no more for all together.
    package init?(
        _ subcommand: SubcommandID, _ arguments: Arguments, entriesMax: Int, reply: inout ReplyWriter
    ) {
        guard subcommand == .slowlogGet else {
            self = subcommand == .slowlogLen ? .length(countMax: entriesMax) : .reset
            return
        }
        guard arguments.count <= 3 else {
            reply.error(
                "ERR unknown subcommand or wrong number of arguments for '\(arguments[1].text)'. Try SLOWLOG HELP."
            )
            return nil
        }
        guard let count = arguments.count == 3 ? Decimal.parse(arguments[2]) : 10, count >= -1 else {
            reply.error("ERR count should be greater than or equal to -1")
            return nil
        }
        self = .get(countMax: count < 0 ? entriesMax : min(Int(count), entriesMax))
    }

    package func write(_ answers: [Answer], to reply: inout ReplyWriter) {
        switch self {
        case .get(let countMax):
            let entries = SlowLog.merge(answers.map(\.entries), keeping: countMax)
            reply.array(entries.count)
            for entry in entries { entry.write(to: &reply) }
        case .length(let countMax): reply.integer(min(countMax, answers.reduce(0) { $0 + $1.entries.count }))
        case .reset: reply.ok()
        }
    }
}

/// A request as the slow log keeps it: shortened, and without secrets.
package struct SlowRequest: Sendable {
    fileprivate let words: [[UInt8]]

    package init(_ command: CommandID, _ arguments: Arguments) {
        words = SlowLog.trimmed(arguments, secrets: Secrets(of: command, arguments))
    }
}

extension Administration {
    /// Adds an entry on the core of the client. `address` and `name` are empty if the client has gone.
    package mutating func logSlow(
        _ request: SlowRequest, micros: Int64, address: String, name: [UInt8], at now: UnixMillis,
        entriesMax: Int
    ) {
        let entry = SlowLogEntry(
            id: shared.slowLogIDs.value.add(1, ordering: .relaxed).oldValue, seconds: now.rawValue / 1000,
            micros: micros, arguments: request.words, address: address,
            clientName: Array(name.prefix(SlowLog.nameBytesMax)))
        slowLog.add(entry, keeping: entriesMax)
    }

    package mutating func trimSlowLog(to count: Int) { slowLog.trim(to: count) }

    package mutating func answer(_ command: SlowLogCommand) -> SlowLogCommand.Answer {
        if case .reset = command { slowLog.removeAll() }
        return SlowLogCommand.Answer(entries: slowLog.entries)
    }
}

extension SlowLogEntry {
    /// Six elements: id, time, microseconds, arguments, address, name.
    func write(to reply: inout ReplyWriter) {
        reply.array(6)
        reply.integer(Int64(id))
        reply.integer(seconds)
        reply.integer(micros)
        reply.array(arguments.count)
        for argument in arguments { reply.bulk(argument.span.raw) }
        reply.bulk(address)
        reply.bulk(clientName.span.raw)
    }
}
