import Commands
import Wire

extension CoreState {
    mutating func clientUnblock(_ slot: Int, _ call: borrowing Call) -> Progress {
        preconditionFailure("a reserved command has no name")
    }
}
