import Buffers
import Hooks
import Service

// A connection's open transaction.
extension Clients {
    /// What the client queues and watches; new if there is nothing yet.
    mutating func transaction(of index: ConnectionIndex, _ base: inout CoreBase) -> Transaction {
        if let transaction = connections[index].transaction { return transaction }
        let transaction = Transaction(commands: base.outbox.emptyBatch())
        connections[index].attach(transaction)
        return transaction
    }

    /// ASKING holds for one request, whatever becomes of it.
    @inline(__always)
    mutating func endAsking(after request: PendingRequest) {
        let index = request.connection
        guard connections[index].flags.contains(.asking) else { return }
        // A renamed command is known only once it has run.
        let command = request.command.map { StatIndex($0) } ?? connections[index].lastCommand
        if command != StatIndex(.asking) { connections[index].choose(.asking, false) }
    }

    /// Who has had itself closed by a command of its transaction hears nothing of those behind it.
    mutating func silenceIfLeaving(_ index: ConnectionIndex) {
        if connections[index].afterExec != .stays { connections[index].chooseReplies(.off) }
    }

    /// What a client watches: nothing once it has said EXEC.
    package func watched(_ index: ConnectionIndex) -> WatchList {
        (connections[index].heldLocks == nil ? connections[index].transaction?.watched : nil) ?? WatchList()
    }
}

extension Clients {
    /// What TIME answers: the present, but the same all through a script or a transaction.
    package mutating func shownMicros(to index: ConnectionIndex, present: Int64) -> Int64 {
        let isScript = connections[index].flags.contains(.scriptClient)
        let transaction =
            isScript
            ? connections[index].heldLocks?.transaction
            : connections[index].flags.contains(.executing) ? connections[index].transaction : nil
        var micros = transaction?.shownMicros ?? present
        if isScript {
            let (first, count) = scriptTime ?? (micros, 0)
            scriptTime = (first, count + 1)
            // A script that keeps asking waits for the time to pass, and would never end.
            micros = count < 1000 ? first : present
        }
        transaction?.shownMicros = micros
        return micros
    }
}
