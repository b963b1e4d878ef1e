import Commands
import Hooks
import Keyspace
import Wire

/// Consecutive commands of one turn with the same name (DEL, UNLINK or MSET), which cross the cores as one step.
/// They share its allocations, locks and messages. Each keeps its own reply, statistics and journal record.
///
///     requests    DEL a b │ DEL c d e │ DEL f g
///     merged      DEL a b c d e f g
final class SplitBatch: Sendable {
    /// One of the commands.
    struct Member: Sendable {
        fileprivate let name: ArgumentRange
        fileprivate let bytesEnd: Int
        /// Where its arguments end among those of `merged`.
        let argumentsEnd: Int
        let client: ClientID
        /// The place of its reply among the client's.
        let ticket: UInt32
    }

    /// What one shard has done for a member.
    struct Result: Sendable {
        /// Its reply among that shard's replies; empty if the shard has none of its keys.
        let reply: Range<Int>
        let cycles: UInt64
        let needsRecord: Bool

        init(reply: Range<Int>, cycles: UInt64, needsRecord: Bool) {
            (self.reply, self.cycles, self.needsRecord) = (reply, cycles, needsRecord)
        }
    }

    /// What the members have in common.
    struct Source: Equatable, Sendable {
        /// Set if the client tracks keys: with NOLOOP, the shards must know whose writes these are.
        let author: ClientID?
        let command: CommandID
        let database: DatabaseIndex
        let flags: CallFlags
        let version: RESPVersion

        init(_ call: borrowing Call, author: ClientID?, version: RESPVersion) {
            (self.author, self.version) = (author, version)
            (command, database, flags) = (call.command, call.database, call.flags)
        }
    }

    /// One command with the arguments of all members.
    private let merged: RequestCopy
    let members: [Member]

    fileprivate init(merged: RequestCopy, members: [Member]) {
        (self.merged, self.members) = (merged, members)
    }

    /// A member as the client has sent it.
    func request(at index: Int) -> RequestCopy {
        let member = members[index]
        let (base, first) =
            index == 0 ? (0, 1) : (members[index - 1].bytesEnd, members[index - 1].argumentsEnd)
        let arguments = merged.ranges[first..<member.argumentsEnd].map {
            ArgumentRange(offset: $0.offset - UInt32(base), length: $0.length)
        }
        return RequestCopy(
            bytes: Array(merged.bytes[base..<member.bytesEnd]), ranges: [member.name] + arguments)
    }
}

/// The batch that a core is collecting. Lives on that core.
struct OpenSplitBatch: ~Copyable {
    /// A larger request is a call of its own.
    static var requestBytesMax: Int { 2048 }
    /// A batch holds all its keys at once, so it is short.
    private static var membersMax: Int { 64 }
    private static var bytesMax: Int { 16 << 10 }

    private var source: SplitBatch.Source?
    private var bytes = ByteBuffer()
    private var ranges: [ArgumentRange] = []
    private var members: [SplitBatch.Member] = []

    init() {}

    var isEmpty: Bool { source == nil }

    /// Whether a request can be appended. If not, `take` comes first.
    func accepts(_ next: SplitBatch.Source) -> Bool {
        source == next && members.count < Self.membersMax && bytes.count < Self.bytesMax
    }

    mutating func append(
        _ arguments: Arguments, from source: SplitBatch.Source, client: ClientID, ticket: UInt32
    ) {
        if isEmpty {
            self.source = source
            ranges.append(arguments.ranges[0])
        }
        let base = UInt32(bytes.count)
        bytes.append(arguments.bytes)
        for index in 1..<arguments.count {
            let range = arguments.ranges[index]
            ranges.append(ArgumentRange(offset: base + range.offset, length: range.length))
        }
        members.append(
            SplitBatch.Member(
                name: arguments.ranges[0], bytesEnd: bytes.count, argumentsEnd: ranges.count, client: client,
                ticket: ticket))
    }

    /// What has been collected: one command with the arguments of all members, and the members if there are several.
    typealias Closed = (
        source: SplitBatch.Source, first: SplitBatch.Member, merged: RequestCopy, batch: SplitBatch?
    )

    /// Ends the batch; nil if there is none.
    mutating func take() -> Closed? {
        guard let source = source.take() else { return nil }
        // Copies of the exact size, so that the buffers here keep their capacity.
        let merged = RequestCopy(bytes: bytes.bytes.copied(), ranges: ranges.map { $0 })
        let batch = members.count > 1 ? SplitBatch(merged: merged, members: members.map { $0 }) : nil
        bytes.removeAll()
        ranges.removeAll(keepingCapacity: true)
        defer { members.removeAll(keepingCapacity: true) }
        return (source, members[0], merged, batch)
    }
}
