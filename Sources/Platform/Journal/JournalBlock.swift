import Synchronization
import Wire

/// The commands of one write that spans cores. Each core adds its own as it executes them; the journal receives them in
/// one append, between MULTI and EXEC if there are several. Shared by those cores; allocates nothing until it is used.
///
/// Bound: the effects of one command or transaction.
package struct JournalBlock: ~Copyable, Sendable {
    /// The commands of one request on one core.
    package struct Piece {
        let request: UInt16
        var bytes: Range<Int>
        let databases: (first: Int32, last: Int32)

        /// - Parameter request: its number among those of the block.
        package init(request: UInt16, bytes: Range<Int>, databases: (first: Int, last: Int)) {
            (self.request, self.bytes) = (request, bytes)
            self.databases = (
                Int32(truncatingIfNeeded: databases.first), Int32(truncatingIfNeeded: databases.last)
            )
        }
    }

    /// Where some commands come from, so that the block can have them in the order of their requests.
    package struct Source {
        let core: Int
        var pieces: [Piece]
        /// What the pieces' ranges count from, and how many of them have been merged.
        var (offset, mergedCount) = (0, 0)

        /// - Parameter pieces: of all the commands. Without any, they follow those that their core has added before.
        package init(core: Int, pieces: [Piece] = []) { (self.core, self.pieces) = (core, pieces) }
    }

    /// Not private: the compiler needs its descriptor in the modules that store a block.
    package struct Contents: ~Copyable, Sendable {
        /// Begins with MULTI.
        var bytes = ByteBuffer()
        var commandCount = 0
        var databases = (first: 0, last: 0)
        var isPublished = false
        /// Nil once commands have come without a source.
        var sources: [Source]? = []

        mutating func add(
            _ commands: RawSpan, count: Int, databases new: (first: Int, last: Int), from source: Source?
        ) -> Bool {
            guard !isPublished else { return false }
            append(commands, databases: new)
            commandCount += count
            if let source {
                noteLast(commands.byteCount, databases: new, from: source)
            } else {
                sources = nil
            }
            return true
        }

        private mutating func append(_ commands: RawSpan, databases new: (first: Int, last: Int)) {
            if bytes.isEmpty {
                bytes.append(JournalBlock.multi)
                databases.first = new.first
            } else if databases.last != new.first {
                bytes.appendSelect(new.first)
            }
            bytes.append(commands)
            databases.last = new.last
        }

        private mutating func noteLast(_ count: Int, databases: (first: Int, last: Int), from source: Source)
        {
            var new = source
            new.offset = bytes.count - count
            if new.pieces.isEmpty { new.pieces = [Piece(request: 0, bytes: 0..<count, databases: databases)] }
            guard let place = sources?.firstIndex(where: { $0.core == new.core }),
                let shift = sources?[place].offset.distance(to: new.offset)
            else {
                sources?.append(new)
                return
            }
            for var piece in new.pieces {
                piece.bytes = piece.bytes.lowerBound + shift..<piece.bytes.upperBound + shift
                sources?[place].pieces.append(piece)
            }
        }

        /// Each core's commands keep their order, and those of two cores have no key in common.
        private mutating func restoreOrderOfRequests() {
            guard var all = sources.take(), all.count > 1 else { return }
            let capacity = bytes.count + JournalBlock.exec.utf8CodeUnitCount
            let unordered = exchange(&bytes, with: ByteBuffer(capacity: capacity))
            // The next request of each source.
            var heads = all.map { Int($0.pieces[0].request) }
            var sources = all.mutableSpan
            var next = heads.mutableSpan
            while true {
                var (first, limit) = (0, Int.max)
                for place in 1..<next.count {
                    if next[place] < next[first] {
                        (limit, first) = (next[first], place)
                    } else {
                        limit = min(limit, next[place])
                    }
                }
                guard next[first] < .max else { return }
                let run = sources[first].takePieces(upTo: limit)
                next[first] = run.next
                append(unordered.bytes.extracting(run.bytes), databases: run.databases)
            }
        }

        mutating func publish(to journal: Journal, for audience: Journal.Audience) -> Bool {
            precondition(!isPublished, "a block is published once")
            isPublished = true
            guard commandCount > 0 else { return false }
            restoreOrderOfRequests()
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
    package func add(
        _ commands: RawSpan, count: Int, databases: (first: Int, last: Int), from source: Source? = nil
    ) -> Bool {
        contents.withLock { $0.add(commands, count: count, databases: databases, from: source) }
    }

    /// Appends the block to the journal. False if it is empty.
    @discardableResult
    package func publish(to journal: Journal, for audience: Journal.Audience) -> Bool {
        contents.withLock { $0.publish(to: journal, for: audience) }
    }

    /// Moves its commands to the end of another block, which is not published yet.
    package func move(to other: borrowing JournalBlock, from source: Source? = nil) {
        var moved = contents.withLock { exchange(&$0, with: Contents()) }
        guard moved.commandCount > 0 else { return }
        moved.bytes.removePrefix(Self.multi.utf8CodeUnitCount)
        let isAdded = other.add(
            moved.bytes.bytes, count: moved.commandCount, databases: moved.databases, from: source)
        precondition(isAdded, "a block is published after all its parts")
    }

    /// Makes a published block ready for the next write under the same locks.
    package func reopen() { contents.withLock { $0 = Contents() } }
}

extension JournalBlock.Source {
    /// Takes the next piece, and those that follow it directly as far as a request. Also returns the request of the piece after them.
    @inline(__always)
    fileprivate mutating func takePieces(upTo limit: Int) -> (
        bytes: Range<Int>, databases: (first: Int, last: Int), next: Int
    ) {
        let first = pieces[mergedCount]
        var last = first
        mergedCount &+= 1
        while mergedCount < pieces.count, case let piece = pieces[mergedCount], piece.request <= limit,
            piece.bytes.lowerBound == last.bytes.upperBound, piece.databases.first == last.databases.last
        {
            (last, mergedCount) = (piece, mergedCount &+ 1)
        }
        return (
            offset + first.bytes.lowerBound..<offset + last.bytes.upperBound,
            (Int(first.databases.first), Int(last.databases.last)),
            mergedCount < pieces.count ? Int(pieces[mergedCount].request) : .max
        )
    }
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
