import Commands
import Wire

extension CoreState {
    mutating func performScript(_ slot: Int, _ call: borrowing Call) -> Progress {
        preconditionFailure("a reserved command has no name")
    }

    mutating func performScript(_ slot: Int, _ command: SubcommandID, _ call: borrowing Call) -> Progress {
        functionFlush(slot, call)
        return .goOn
    }
}
