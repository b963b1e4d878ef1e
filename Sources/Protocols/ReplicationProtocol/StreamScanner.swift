import Wire

/// Cuts a replication stream into batches of whole commands and whole MULTI/EXEC blocks. A replica applies and counts
/// nothing else, so a link that breaks at any byte leaves it at an offset from which it can resume.
package struct StreamScanner: ~Copyable {
    /// What the replica does with a command.
    package enum Verdict: Equatable {
        case apply
        /// It changes no data, and only counts toward the offset.
        case skip
        case refuse(reason: String)
    }

    package struct Batch: Equatable {
        /// Bytes of the stream.
        package var length = 0
        /// The parts of them to execute, in order.
        package var commands: [Range<Int>] = []
        /// The primary has asked for an acknowledgement.
        package var wantsAck = false
        /// Where the last write, or its block, ends. Nil if the batch changes no data.
        package var lastWriteEnd: Int?
        /// The replica that a Valkey primary has asked to take over, with the last command of the batch.
        package var successor: String?
    }

    /// The largest command or block.
    package static var blockBytesMax: Int { 3 << 30 }

    /// A batch ends before `CatchUpProgress.notice`, which the caller removes.
    package var expectsNotice = false

    private var parser = RequestParser()
    /// Those of earlier commands stay until there are `rangesMax`, since clearing an array costs a call.
    private var ranges: [ArgumentRange] = []
    private static var rangesMax: Int { 256 }
    /// How far the block that is not complete yet has been scanned, and what is skipped in it.
    private var position = 0
    private var skipped: [Range<Int>] = []
    private var isInBlock = false
    /// The command or block being scanned changes data.
    private var hasWrite = false
    private var failure: ReplicationError?

    package init() {}

    /// The batch at the start of `bytes`; nil if there is no whole command yet. The next call's bytes start after the
    /// batch. What precedes a malformed or refused command is returned before that is thrown.
    /// - Parameter found: is shown each command to execute, and where it lies.
    package mutating func next(
        _ bytes: RawSpan, judge: (Arguments) -> Verdict, found: (Range<Int>, Arguments) -> Void = { _, _ in }
    ) throws(ReplicationError) -> Batch? {
        var (batch, ranges) = (Batch(), exchange(&self.ranges, with: []))
        defer { if ranges.capacity <= 4 * Self.rangesMax { self.ranges = ranges } }
        do throws(ReplicationError) {
            while failure == nil, position < bytes.byteCount,
                let length = try scan(bytes.from(position), &batch, &ranges, judge, found)
            {
                position += length
                guard !isInBlock else { continue }
                batch.length = position
                if hasWrite { (batch.lastWriteEnd, hasWrite) = (position, false) }
            }
        } catch {
            failure = error
        }
        guard batch.length > 0 else {
            if let failure { throw failure }
            guard bytes.byteCount <= Self.blockBytesMax else {
                throw Self.malformed("a transaction of more than 3 GiB")
            }
            return nil
        }
        let end = batch.length
        var start = 0
        for range in skipped where range.lowerBound < end {
            if start < range.lowerBound { batch.commands.append(start..<range.lowerBound) }
            start = range.upperBound
        }
        if start < end { batch.commands.append(start..<end) }
        skipped = skipped.filter { $0.lowerBound >= end }.map { $0.lowerBound - end..<$0.upperBound - end }
        position -= end
        return batch
    }

    /// The length of the command at the start of `rest`; nil if it is incomplete.
    @inline(__always)
    private mutating func scan(
        _ rest: RawSpan, _ batch: inout Batch, _ ranges: inout [ArgumentRange],
        _ judge: (Arguments) -> Verdict,
        _ show: (Range<Int>, Arguments) -> Void
    )
        throws(ReplicationError) -> Int?
    {
        guard rest.byte(at: 0) == UInt8(ascii: "*") else {
            if expectsNotice, !isInBlock, rest.byte(at: 0) == CatchUpProgress.notice { return nil }
            throw Self.malformed("no command starts with byte \(rest.byte(at: 0))")
        }
        if ranges.count >= Self.rangesMax { ranges.removeAll(keepingCapacity: true) }
        let first = ranges.count
        switch parser.next(rest, limits: .default, appendingTo: &ranges) {
        case .incomplete: return nil
        case .inlineRequest, .failure: throw Self.malformed("a command is not an array of bulk strings")
        case .request(let length):
            let command = Arguments(bytes: rest, ranges: ranges.span.extracting(first..<ranges.count))
            guard command.count > 0 else { throw Self.malformed("an empty command") }
            for index in command.ranges.indices {
                let end = Int(command.ranges[index].offset) + Int(command.ranges[index].length)
                // The two bytes at `end`. A header precedes them.
                guard rest.halfWord(at: end &- 2) >> 16 == 0x0A0D else {
                    throw Self.malformed("an argument is longer than its stated length")
                }
            }
            switch try verdict(on: command, &batch, judge) {
            case .apply:
                hasWrite = hasWrite || Self.changesData(command[0])
                show(position..<position + length, command)
            case .skip: skipped.append(position..<position + length)
            case .refuse(let reason): throw ReplicationError(reason)
            }
            return length
        }
    }

    @inline(__always)
    private mutating func verdict(
        on command: Arguments, _ batch: inout Batch, _ judge: (Arguments) -> Verdict
    ) throws(ReplicationError) -> Verdict {
        let name = command[0]
        batch.successor = isInBlock ? nil : Self.successor(namedBy: command)
        if command.count == 1 {
            if name.spells("ping") { return .skip }
            let opens = name.spells("multi")
            guard opens || name.spells("exec") else { return judge(command) }
            guard opens != isInBlock else { throw Self.malformed("MULTI and EXEC do not pair up") }
            isInBlock = opens
            return .apply
        }
        guard name.byteCount == 8, name.spells("replconf") else { return judge(command) }
        if command[1].spells("getack") { batch.wantsAck = true }
        return .skip
    }

    /// `CLUSTER FAILOVER FORCE REPLICAID id` goes to all replicas, as the last thing that a primary sends.
    private static func successor(namedBy command: Arguments) -> String? {
        guard command.count == 5, command[0].spells("cluster"), command[1].spells("failover"),
            command[2].spells("force"), command[3].spells("replicaid")
        else { return nil }
        return command[4].text
    }

    /// For a command that a replica applies.
    private static func changesData(_ name: RawSpan) -> Bool {
        switch name.byteCount {
        case 4: !name.spells("exec")
        case 5: !name.spells("multi")
        case 6: !name.spells("select")
        case 7: !name.spells("publish")
        case 8: !name.spells("spublish")
        default: true
        }
    }

    static func malformed(_ reason: String) -> ReplicationError {
        ReplicationError("malformed replication stream: \(reason)")
    }
}
