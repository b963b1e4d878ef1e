import Commands
import Durability
import Wire

/// An AOF record, written by another server, that this version cannot execute. It stops the start: skipping it would lose its data
/// for good at the next rewrite.
package struct ForeignRecord: Error {
    package let reason: String

    /// The command to run for a record; nil for one that is known to change nothing here.
    package static func command(of record: Arguments) throws(ForeignRecord) -> CommandID? {
        let command: CommandID
        switch RepeatedCommand(record) {
        case .write(let found), .other(let found): command = found
        case .withoutEffect: return nil
        case .notUnderstood(let reason):
            let advice = RepeatedCommand.unsupportedData(of: record[0]).map { "\($0) are not supported" }
            throw ForeignRecord(reason: "\(reason); \(advice ?? remedy)")
        }
        guard !command.runsScript else {
            throw ForeignRecord(reason: "'\(record[0].text)' is a script instead of its effects; \(remedy)")
        }
        if let obstacle = obstacle(to: command, record) {
            throw ForeignRecord(reason: "'\(record[0].text)': \(obstacle.sentence)")
        }
        return command
    }

    /// A rewrite stores the resulting values instead of the commands that produced them.
    private static let remedy =
        "run BGREWRITEAOF on the server that wrote it to get an AOF without this command"

    /// Why a supported command cannot be replayed: its payload is damaged or holds unsupported data. Nil if it can.
    private static func obstacle(to command: CommandID, _ record: Arguments) -> RDBError? {
        switch command {
        case .restore, .restoreAsking:
            DumpPayload.obstacle(in: record[3])
                ?? (DumpPayload.isWhole(propagated: record[3]) ? nil : .value("its checksum is wrong"))
        case .function where record[1].spells("restore"):
            FunctionPayload.libraries(in: record[2]) == nil ? .value("its version or checksum is wrong") : nil
        default: nil
        }
    }
}
