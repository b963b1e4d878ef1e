import Commands
import Hooks
import Durability
import Logging
import Wire

/// Turns commands and snapshots into changes of the node's functions. It runs each new library, and changes nothing itself.
package struct FunctionLoader {
    private let memoryLimit: Int
    private let logger: Logger

    package init(memoryLimit: Int, logger: Logger) { (self.memoryLimit, self.logger) = (memoryLimit, logger) }

    /// What the journal gets for a command that `change` has accepted. A payload gets the version that every reader knows.
    package static func record(of arguments: Arguments) -> RequestCopy {
        let request = RequestCopy(arguments)
        guard arguments[1].spells("restore") else { return request }
        let payload = FunctionPayload.inWrittenVersion(arguments[2])
        var bytes = request.bytes
        let start = Int(request.ranges[2].offset)
        bytes.replaceSubrange(start..<start + payload.count, with: payload)
        return RequestCopy(bytes: bytes, ranges: request.ranges)
    }

    /// What FUNCTION LOAD, DELETE, FLUSH or RESTORE asks for.
    /// - Parameter isRepeated: the command has succeeded before, here or on the primary.
    package func change(for arguments: Arguments, isRepeated: Bool) throws(ScriptError)
        -> FunctionSet.Change
    {
        let tooMany = ScriptError(
            "ERR unknown subcommand or wrong number of arguments for '\(arguments[1].text)'. Try FUNCTION HELP."
        )
        switch CommandTable.namedSubcommand(of: .function, arguments) {
        case .functionDelete: return .delete(arguments[2].text)
        case .functionFlush:
            guard arguments.count <= 3 else { throw tooMany }
            guard arguments.count == 2 || arguments[2].isFlushMode else {
                throw ScriptError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
            }
            return .replaceAll([])
        case .functionLoad:
            let last = arguments.count - 1
            for place in 2..<last where !arguments[place].spells("replace") {
                throw ScriptError("ERR Unknown option given: \(arguments[place].text.prefix(128))")
            }
            return .add(
                try libraries([arguments[last].copied()], isRepeated: isRepeated), replacing: last > 2)
        case .functionRestore:
            guard arguments.count <= 4 else { throw tooMany }
            let policy = arguments.count == 4 ? arguments[3].text.lowercased() : "append"
            guard ["append", "flush", "replace"].contains(policy) else {
                throw ScriptError(
                    "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
            }
            guard let codes = FunctionPayload.libraries(in: arguments[2]) else {
                throw ScriptError("ERR DUMP payload version or checksum are wrong")
            }
            let restored = try libraries(codes, isRepeated: isRepeated)
            return policy == "flush" ? .replaceAll(restored) : .add(restored, replacing: policy == "replace")
        default: throw tooMany
        }
    }

    /// A snapshot's libraries take the place of the node's.
    package func change(toSnapshot codes: [[UInt8]]) throws(ScriptError) -> FunctionSet.Change {
        .replaceAll(try libraries(codes, isRepeated: true))
    }

    private func libraries(_ codes: [[UInt8]], isRepeated: Bool) throws(ScriptError) -> [Library] {
        try codes.map { code throws(ScriptError) in
            guard isRepeated else {
                return try Library(code, memoryLimit: memoryLimit, withinMillis: Library.loadMillisMax)
            }
            let library = try Library.reloading(code, memoryLimit: memoryLimit)
            if let failure = library.failure {
                logger.error(
                    "function library '\(library.name)' failed to load (\(failure)); it has no functions until FUNCTION LOAD REPLACE"
                )
            }
            return library
        }
    }
}

extension RawSpan {
    var isFlushMode: Bool { spells("sync") || spells("async") }
}
