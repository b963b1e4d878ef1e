import Commands
import Durability
import Wire

/// Why no node of this version starts with a record that another server has written. To pass over it would lose what it holds: the
/// next rewrite would leave it out.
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

    /// A rewrite leaves the values, and not how they came about.
    private static let remedy =
        "run BGREWRITEAOF on the server that wrote it to get an AOF without this command"

    /// A known command may bring what is not held.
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
