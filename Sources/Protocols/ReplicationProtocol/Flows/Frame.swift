import Wire

/// A piece of the stream that consists of whole commands and whole MULTI/EXEC blocks, parsed and sorted by core. Made by
/// the replica's core that has received it; read by all.
///
///     | offset 8 | length 8 | the stream's bytes |        little-endian
package final class Frame: Sendable {
    /// A command to apply. SELECT is none: it has become the database of those after it.
    package struct Record: Sendable {
        package let bytes: Range<Int>
        /// Indices into the frame's `arguments`.
        package let arguments: Range<Int>
        /// Nil before the frame's first SELECT: the database that the previous frame has ended in.
        package let database: Int?
    }

    /// What a command needs.
    package enum Reach: Sendable {
        /// The owner of its keys; or each owner, for its own.
        case keys
        /// It is a PUBLISH or SPUBLISH.
        case message
        /// All earlier commands done.
        case serial
    }

    /// A core has keys of a record.
    struct Share: Sendable {
        let record: Int
        /// The next share of the same step and core.
        let next: Int?
    }

    /// Consecutive records.
    package struct Step: Sendable {
        package let records: Range<Int>
        /// By core, its first share. Empty if the step has to be applied in order by one core.
        var firstShares: [Int?] = []
        /// The cores that have one.
        var cores: [Int] = []
        /// The records that are messages.
        package internal(set) var messages: [Int] = []
        var isAtomic = false
    }

    package let offset: Int64
    package let bytes: [UInt8]
    /// The number of the connection that brought it, and the core that received it.
    package let flow: Int
    package let core: Int
    package let records: [Record]
    /// Relative to the start of their record.
    package let arguments: [ArgumentRange]
    package let wantsAck: Bool
    /// Relative to the start of the frame. Nil if it changes no data.
    package let lastWriteEnd: Int?
    let steps: [Step]
    let shares: [Share]
    let lastDatabase: Int?
    let hasMessages: Bool

    package static var headerBytes: Int { 16 }
    package static var bytesMax: Int { 4 << 30 }

    init(offset: Int64, bytes: [UInt8], flow: Int, core: Int, plan: FramePlan, batch: StreamScanner.Batch) {
        (self.offset, self.bytes, self.flow, self.core) = (offset, bytes, flow, core)
        hasMessages = plan.hasMessages
        (wantsAck, lastWriteEnd, shares) = (batch.wantsAck, batch.lastWriteEnd, plan.shares)
        (records, arguments, steps, lastDatabase) = (plan.records, plan.arguments, plan.steps, plan.database)
    }

    package var end: Int64 { offset + Int64(bytes.count) }

    package static func appendHeader(for offsets: Range<Int64>, to buffer: inout ByteBuffer) {
        buffer.append(word: UInt64(offsets.lowerBound), length: 8)
        buffer.append(word: UInt64(offsets.count), length: 8)
    }

    /// The offsets of a frame that says nothing, and is sent only to show TCP whether the packet before it was lost.
    package static var probe: Range<Int64> { 1..<1 }
    /// What a replica announces that skips those.
    static var probeCapability: String { "probes" }
}

/// Turns what one connection receives into frames.
package struct FrameReader: ~Copyable {
    private let flow: Int
    private let core: Int
    private let coreCount: Int
    private var scanner = StreamScanner()
    /// Set until a frame without bytes has said that this replica has caught up.
    package var expectsNotice = false

    package init(flow: Int, core: Int, coreCount: Int) {
        (self.flow, self.core, self.coreCount) = (flow, core, coreCount)
    }

    /// Takes all whole frames off `input`.
    /// - Parameter reach: appends the core that has all of a command's keys, or the core of each key if they differ.
    package mutating func take(
        from input: inout ByteBuffer, judge: (Arguments) -> StreamScanner.Verdict,
        reach: (Arguments, inout [Int]) -> Frame.Reach
    ) throws(ReplicationError) -> [Frame] {
        var (frames, position): ([Frame], Int) = ([], 0)
        while input.count - position >= Frame.headerBytes {
            let (offset, length) = (input.bytes.word(at: position), input.bytes.word(at: position + 8))
            if expectsNotice, offset == 0, length == 0 {
                (expectsNotice, position) = (false, position + Frame.headerBytes)
                continue
            }
            if offset == Frame.probe.lowerBound, length == 0 {
                position += Frame.headerBytes
                continue
            }
            guard offset < 1 << 62, (1...UInt64(Frame.bytesMax)).contains(length) else {
                throw StreamScanner.malformed("a frame of \(length) bytes at offset \(offset)")
            }
            let start = position + Frame.headerBytes
            guard input.count - start >= Int(length) else { break }
            position = start + Int(length)
            let bytes = input.bytes.extracting(start..<position).copied()
            frames.append(try parse(bytes, at: Int64(offset), judge, reach))
        }
        if position > 0 { input.removePrefix(position) }
        return frames
    }

    private mutating func parse(
        _ bytes: [UInt8], at offset: Int64, _ judge: (Arguments) -> StreamScanner.Verdict,
        _ reach: (Arguments, inout [Int]) -> Frame.Reach
    ) throws(ReplicationError) -> Frame {
        var plan = FramePlan(byteCount: bytes.count)
        let batch = try scanner.next(bytes.span.raw, judge: judge) { plan.add($1, at: $0, reach: reach) }
        guard let batch, batch.length == bytes.count else {
            // The scanner throws its reason, if it has one, at the call after the last whole command.
            if let batch { _ = try scanner.next(bytes.span.raw.from(batch.length), judge: judge) }
            throw StreamScanner.malformed("a frame ends inside a command or transaction")
        }
        plan.finish(coreCount: coreCount)
        return Frame(
            offset: offset, bytes: bytes, flow: flow, core: core, plan: plan, batch: batch)
    }
}
