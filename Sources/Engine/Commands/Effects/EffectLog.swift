import Durability
import Keyspace
import Wire

/// What has become of one shard, as requests that bring another shard to the same state: the stream that the
/// append-only file keeps and that replicas are to be sent. Lives on one core.
///
///     select 0 ─ SET k v PXAT 17… ─ INCR n ─ DEL gone ─ …
///
/// Everything in it is deterministic: no relative times, no chance, no condition that another clock could see
/// differently. Requests stand in the order in which the shard changed. The buffer is kept, so that a stream that is
/// written out every turn allocates nothing.
package struct EffectLog: ~Copyable {
    /// Whether anybody wants to know. While it is false nothing is written.
    package var isOn = false
    /// Whether a line `#TS:<seconds>` precedes the first effect of each second.
    package var marksTime = false
    /// Whether whoever takes the stream puts sums into it.
    package var hasSums = true
    /// What the next record presupposes in another core's log.
    package var presupposed: LogPlace?
    /// What has been written and not taken.
    package var writer = ReplyWriter(version: .v2)
    /// The database that the stream has selected; none at the start of a file.
    private var selected = -1
    private var markedSecond: Int64 = 0
    /// A batch for the journal does not begin with SELECT: `databases` says where it starts.
    private var isBatch = false
    private var firstDatabase = 0
    /// Commands in the batch, SELECT aside.
    package private(set) var commandCount = 0
    /// Those of them that remove what has expired or been evicted.
    var removalCount = 0
    /// The open transaction: `commandCount` before it, and the offset of its first command.
    private var transaction: (commandsBefore: Int, start: Int?)?

    /// Requests so far, of all batches.
    private(set) var recordCount = 0
    /// What is written here goes into a block that has a MULTI and an EXEC of its own.
    private(set) var isPartOfBlock = false
    /// Set on a node in a region.
    package var regionWriter: RegionWriter?
    /// Set while keys are copied to another node one by one. LMOVE and SMOVE are then recorded as a command for each key.
    package var recordsPerKey = false
    /// Field TTLs follow a RESTORE as HPEXPIREAT, since no payload with them suits both Redis and Valkey. Off if only Coronet reads it.
    package var repeatsFieldTTLs = true
    var spareRecords = Records()

    /// A stream that nobody reads yet.
    package init() {}

    /// Bytes not taken yet.
    package var count: Int { writer.buffer.count }

    // MARK: Batches for the journal

    /// An empty batch.
    package static func batch(isOn: Bool) -> EffectLog {
        var batch = EffectLog()
        batch.isBatch = true
        batch.isOn = isOn
        return batch
    }

    /// An empty batch that collects commands for blocks.
    package static func blockPart() -> EffectLog {
        var batch = batch(isOn: true)
        batch.isPartOfBlock = true
        return batch
    }

    /// The database of the batch's first command, and of its last.
    package var databases: (first: Int, last: Int) { (firstDatabase, selected) }

    /// Empties the batch. Keeps up to 1 MiB of memory.
    package mutating func removeAll() {
        writer.buffer.removeAll(keepingCapacity: writer.buffer.capacity <= 1 << 20)
        selected = -1
        (commandCount, removalCount) = (0, 0)
    }

    /// Whether the batch has more than what the shard has removed by itself.
    package var hasWrites: Bool { commandCount > removalCount }

    package var isInTransaction: Bool { transaction != nil }

    /// The commands until `endTransaction` are applied together.
    package mutating func beginTransaction() { transaction = (commandCount, nil) }

    /// Puts MULTI and EXEC around them, if there are several. Lower case, for the reason given in `LogSelect`.
    package mutating func endTransaction() {
        guard let open = transaction.take(), let start = open.start, commandCount - open.commandsBefore > 1
        else { return }
        let multi = Self.multi
        writer.buffer.insert(multi.span.raw, at: start)
        writer.buffer.append("*1\r\n$4\r\nexec\r\n" as StaticString)
    }

    /// Adds the commands of another batch, to be applied together.
    package mutating func append(block: borrowing EffectLog, at now: UnixMillis) {
        beginTransaction()
        append(block.writer.buffer.bytes, count: block.commandCount, databases: block.databases, at: now)
        removalCount += block.removalCount
        endTransaction()
    }

    /// Adds what another batch has held.
    mutating func append(
        _ commands: RawSpan, count: Int, databases: (first: Int, last: Int), at now: UnixMillis
    ) {
        guard count > 0 else { return }
        repeatBytes(commands, in: DatabaseIndex(number: databases.first), at: now)
        commandCount += count - 1
        selected = databases.last
    }

    private static let multi = Array("*1\r\n$5\r\nmulti\r\n".utf8)

    // MARK: one request

    /// Begins a request of `count` words on a database.
    mutating func begin(_ count: Int, in database: DatabaseIndex, at now: UnixMillis) {
        enter(database, at: now)
        writer.array(count)
    }

    /// A whole request on a database, in the form of the log.
    @inline(__always) mutating func repeatBytes(
        _ request: RawSpan, in database: DatabaseIndex, at now: UnixMillis
    ) {
        enter(database, at: now)
        writer.buffer.append(request)
    }

    @inline(__always)
    private mutating func enter(_ database: DatabaseIndex, at now: UnixMillis) {
        if marksTime { markTime(now) }
        if selected != database.number { select(database) }
        if let presupposed { LogAnnotation.appendAfter(presupposed, to: &writer.buffer) }
        if let open = transaction, open.start == nil { transaction = (open.commandsBefore, count) }
        commandCount &+= 1
        recordCount &+= 1
    }

    mutating func word(_ bytes: RawSpan) { writer.bulk(bytes) }

    mutating func word(_ text: StaticString) { writer.bulk(text) }

    /// DEL key
    package mutating func remove(_ key: RawSpan, in database: DatabaseIndex, at now: UnixMillis) {
        begin(2, in: database, at: now)
        word("DEL")
        word(key)
    }

    @inline(never)
    private mutating func select(_ database: DatabaseIndex) {
        selected = database.number
        if isBatch, commandCount == 0 { return firstDatabase = selected }
        writer.array(2)
        writer.bulk(hasSums ? LogSelect.summed : LogSelect.plain)
        writer.bulk(integer: Int64(selected))
    }

    @inline(never)
    private mutating func markTime(_ now: UnixMillis) {
        let second = now.rawValue / 1000
        guard second != markedSecond else { return }
        markedSecond = second
        writer.buffer.append("#TS:")
        Decimal.append(second, to: &writer.buffer)
        writer.buffer.append("\r\n")
    }
}
