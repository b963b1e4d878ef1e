import Synchronization
import Wire

/// The commands of one write that spans cores. Each core adds its own as it executes them; the journal receives them in
/// one append, between MULTI and EXEC if there are several. Shared by those cores; allocates nothing until it is used.
///
/// Bound: the effects of one command or transaction.
package struct JournalBlock: ~Copyable, Sendable {
    /// Not private: the compiler needs its descriptor in the modules that store a block.
    package struct Contents: ~Copyable, Sendable {
        /// Begins with MULTI.
        var bytes = ByteBuffer()
        var commandCount = 0
        var databases = (first: 0, last: 0)
        var isPublished = false

        mutating func add(_ commands: RawSpan, count: Int, databases new: (first: Int, last: Int)) -> Bool {
            guard !isPublished else { return false }
            if commandCount == 0 {
                bytes.append(JournalBlock.multi)
                databases.first = new.first
            } else if databases.last != new.first {
                bytes.appendSelect(new.first)
            }
            bytes.append(commands)
            databases.last = new.last
            commandCount += count
            return true
        }

        mutating func publish(to journal: Journal, for audience: Journal.Audience) -> Bool {
            precondition(!isPublished, "a block is published once")
            isPublished = true
            guard commandCount > 0 else { return false }
            if commandCount > 1 { bytes.append(JournalBlock.exec) }
            let start = commandCount > 1 ? 0 : JournalBlock.multi.utf8CodeUnitCount
            journal.append(bytes.bytes.from(start), for: audience, databases: databases)
            bytes.removeAll(keepingCapacity: false)
            return true
        }
    }

    private static var multi: StaticString { "*1\r\n$5\r\nmulti\r\n" }
    private static var exec: StaticString { "*1\r\n$4\r\nexec\r\n" }

    private let contents = Mutex(Contents())

    package init() {}

    /// Adds `count` commands (one at least, SELECT aside). False if the block is in the journal already.
    package func add(_ commands: RawSpan, count: Int, databases: (first: Int, last: Int)) -> Bool {
        contents.withLock { $0.add(commands, count: count, databases: databases) }
    }

    /// Appends the block to the journal. False if it is empty.
    @discardableResult
    package func publish(to journal: Journal, for audience: Journal.Audience) -> Bool {
        contents.withLock { $0.publish(to: journal, for: audience) }
    }

    /// Moves its commands to the end of another block, which is not published yet.
    package func move(to other: borrowing JournalBlock) {
        var moved = contents.withLock { exchange(&$0, with: Contents()) }
        guard moved.commandCount > 0 else { return }
        moved.bytes.removePrefix(Self.multi.utf8CodeUnitCount)
        let isAdded = other.add(moved.bytes.bytes, count: moved.commandCount, databases: moved.databases)
        precondition(isAdded, "a block is published after all its parts")
    }

    /// Makes a published block ready for the next write under the same locks.
    package func reopen() { contents.withLock { $0 = Contents() } }
}

extension ByteBuffer {
    /// SELECT and MULTI are in lower case: AOF recovery tells our records from those of redis-server by that.
    mutating func appendSelect(_ database: Int) {
        var command = ReplyWriter(version: .v2)
        swap(&command.buffer, &self)
        command.array(2)
        command.bulk("select" as StaticString)
        command.bulk(integer: Int64(database))
        swap(&command.buffer, &self)
    }
}
