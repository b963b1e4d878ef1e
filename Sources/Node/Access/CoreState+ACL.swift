import Commands
import Wire

extension CoreState {
    mutating func performACL(_ slot: Int, _ command: SubcommandID, _ call: borrowing Call) -> Progress {
        preconditionFailure("a reserved command has no name")
    }
}
