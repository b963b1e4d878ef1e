import CommandSpecs
import Configuration
import Keyspace
import Memcached
import Synchronization
import Wire

/// The logs of COMMANDLOG. SLOWLOG shows the first.
package enum CommandLogKind: String, Sendable {
    case slow
    case largeRequest = "large-request"
    case largeReply = "large-reply"
}

/// A subcommand of SLOWLOG or COMMANDLOG.
package enum SlowLogCommand: Sendable {
    case get(countMax: Int)
    case length(countMax: Int)
    case reset

    /// The subcommand and the log that it means; nil if it has written an error.
    package static func parse(
        _ subcommand: SubcommandID, _ arguments: Arguments, settings: Settings, reply: inout ReplyWriter
    ) -> (command: SlowLogCommand, log: CommandLogKind)? {
        var log = CommandLogKind.slow
        if subcommand.container == .commandlog {
            guard let named = CommandLogKind(rawValue: arguments[arguments.count - 1].text.lowercased())
            else {
                reply.error("ERR type should be one of the following: slow, large-request, large-reply")
                return nil
            }
            log = named
        }
        let entriesMax = log == .slow ? Int(settings.slowLogEntriesMax) : settings.traffic.log(log).entriesMax
        return SlowLogCommand(subcommand, arguments, entriesMax: entriesMax, reply: &reply).map { ($0, log) }
    }

    /// One core's entries.
    package struct Answer: Sendable {
        fileprivate let entries: [SlowLogEntry]
    }

    /// - Parameter entriesMax: the length of the log. Each core keeps that many, and the reply shows no more for all together.
    package init?(
        _ subcommand: SubcommandID, _ arguments: Arguments, entriesMax: Int, reply: inout ReplyWriter
    ) {
        guard subcommand == .slowlogGet || subcommand == .commandlogGet else {
            self =
                subcommand == .slowlogLen || subcommand == .commandlogLen
                ? .length(countMax: entriesMax) : .reset
            return
        }
        guard arguments.count <= 3 || subcommand == .commandlogGet else {
            reply.error(
                "ERR unknown subcommand or wrong number of arguments for '\(arguments[1].text)'. Try SLOWLOG HELP."
            )
            return nil
        }
        guard let count = arguments.count >= 3 ? Decimal.parse(arguments[2]) : 10, count >= -1 else {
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
    let words: [[UInt8]]

    package init(_ command: CommandID, _ arguments: Arguments, within limits: TrafficSettings.EntryLimits) {
        var words = SlowLog.trimmed(arguments, secrets: Secrets(of: command, arguments), to: limits)
        if [.mcread, .mcalter, .mcstore].contains(command), arguments.isNamedByVerb {
            words[0] = Array(
                CommandTable.spec(of: arguments.storesItem ? .mcstore : command).name.uppercased().utf8)
        }
        self.words = words
    }
}

extension Administration {
    /// Adds an entry on the core of the client. `address` and `name` are empty if the client has gone.
    package mutating func logSlow(
        _ request: SlowRequest, micros: Int64, address: String, name: [UInt8], at now: UnixMillis,
        entriesMax: Int
    ) {
        slowLog.add(
            request, id: shared.slowLogIDs.value.add(1, ordering: .relaxed).oldValue, micros: micros,
            address: address,
            name: name, atSeconds: now.rawValue / 1000, keeping: entriesMax)
    }

    package mutating func trimSlowLog(to count: Int) { slowLog.trim(to: count) }

    package mutating func answer(_ command: SlowLogCommand, from log: CommandLogKind = .slow)
        -> SlowLogCommand.Answer
    {
        if log == .slow { return slowLog.answer(command) }
        return largeLogs[log, default: SlowLog()].answer(command)
    }
}

extension SlowLog {
    package mutating func add(
        _ request: SlowRequest, id: UInt64, micros: Int64, address: String, name: [UInt8],
        atSeconds seconds: Int64,
        keeping count: Int
    ) {
        let entry = SlowLogEntry(
            id: id, seconds: seconds, micros: micros, arguments: request.words, address: address,
            clientName: Array(name.prefix(Self.nameBytesMax)))
        add(entry, keeping: count)
    }

    package mutating func answer(_ command: SlowLogCommand) -> SlowLogCommand.Answer {
        if case .reset = command { removeAll() }
        return SlowLogCommand.Answer(entries: entries)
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
