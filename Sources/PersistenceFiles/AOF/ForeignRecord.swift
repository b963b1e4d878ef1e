import Commands
import Durability
import Wire

/// Why no node of this version starts with a record that another server has written. To pass over it would lose what it holds: the
/// next rewrite would leave it out.
package struct ForeignRecord: Error {
    package let reason: String

    /// The command of a record.
    package static func command(of record: Arguments) throws(ForeignRecord) -> CommandID {
        guard let command = CommandTable.find(record[0]) else {
            throw ForeignRecord(reason: "unknown command '\(record[0].text)'; \(remedy)")
        }
        guard CommandTable.profile(of: command).accepts(argumentCount: record.count),
            command.knowsOptions(of: record)
        else {
            throw ForeignRecord(
                reason: "'\(record[0].text)' with options that this version does not know; \(remedy)")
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

    /// The same for those who only look: nil where a node starts with the record.
    package static func reason(_ record: Arguments) -> String? {
        do throws(ForeignRecord) {
            _ = try command(of: record)
            return nil
        } catch {
            return error.reason
        }
    }

    /// A known command may bring what is not held.
    private static func obstacle(to command: CommandID, _ record: Arguments) -> RDBError? {
        switch command {
        case .restore where record.count > 3: DumpPayload.obstacle(in: record[3])
        default: nil
        }
    }
}
