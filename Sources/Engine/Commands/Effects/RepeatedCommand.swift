import Wire

/// What a replica, the AOF loader and `coronet check aof` make of a command that a server has propagated.
package enum RepeatedCommand: Equatable {
    /// It changes keys or functions.
    case write(CommandID)
    /// Redis or Valkey propagate it, but it changes nothing that is kept here.
    case withoutEffect
    /// A known command that does not write.
    case other(CommandID)
    /// Going on without it could lose data.
    case notUnderstood(reason: String)

    package init(_ request: Arguments) {
        guard let command = CommandTable.find(namedBy: request) else {
            self = Self.unknown(request[0])
            return
        }
        let profile = CommandTable.profile(of: command)
        let isWrite = profile.flags.contains(.write) && profile.route != .connection || command == .function
        if !profile.accepts(argumentCount: request.count) {
            self = Self.unknownOptions(request)
        } else if isWrite {
            self = command.knowsOptions(of: request) ? .write(command) : Self.unknownOptions(request)
        } else if FlushRecord.dueMillis(in: request) != nil {
            self = .write(.mcflush)
        } else if command == .pfcount || command == .script {
            // PFCOUNT only caches its result in the string, and scripts arrive as their effects.
            self = .withoutEffect
        } else if TagRequest.isRecord(request) {
            self =
                CommandID.tagApply.knowsOptions(of: request)
                ? .write(.tagApply) : Self.unknownOptions(request)
        } else if command == .cluster {
            self = Self.cluster(request)
        } else if command.isContainer, CommandTable.namedSubcommand(of: command, request) == nil {
            self = Self.unknownOptions(request)
        } else {
            self = .other(command)
        }
    }

    /// The keys of a slot migration arrive as ordinary writes, so the messages about its state are not needed. A
    /// hand-over concerns only the replica that it names, and stays in the stream that the others get from that one.
    private static func cluster(_ request: Arguments) -> RepeatedCommand {
        if request[1].spells("setslot") || request[1].spells("syncslots") || request[1].spells("failover") {
            return .withoutEffect
        }
        guard request[1].spells("flushslot"), CommandID.trimslots.knowsOptions(of: request) else {
            return unknownOptions(request)
        }
        return .write(.trimslots)
    }

    private static func unknown(_ name: RawSpan) -> RepeatedCommand {
        // PFDEBUG changes only the encoding.
        if name.spells("pfdebug") { return .withoutEffect }
        return .notUnderstood(reason: "unknown command '\(name.text.prefix(64))'")
    }

    private static func unknownOptions(_ request: Arguments) -> RepeatedCommand {
        .notUnderstood(reason: "'\(request[0].text)' with options that this version does not know")
    }

    /// The kind of data that a command of this name writes, if it is one that Coronet does not hold.
    package static func unsupportedData(of name: RawSpan) -> String? {
        guard CommandTable.find(name) == nil else { return nil }
        return switch name.text.lowercased() {
        case "ardel", "ardelrange", "arinsert", "armset", "arring", "arseek", "arset": "arrays"
        case "vadd", "vrem", "vsetattr": "vector sets"
        case let name where name.contains("."): "modules"
        case let name where name.hasPrefix("ph"): "path hashes"
        default: nil
        }
    }
}
