import Commands
import Wire

extension CoreState {
    mutating func performHotKeys(_ slot: Int, _ call: borrowing Call) -> Progress {
        preconditionFailure("a reserved command has no name")
    }

    mutating func performTracking(_ slot: Int, _ command: SubcommandID, _ call: borrowing Call) -> Progress {
        preconditionFailure("a reserved command has no name")
    }
}
