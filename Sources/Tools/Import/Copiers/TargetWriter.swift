import ClusterAdmin
import Commands
import Synchronization
import Wire

/// Sends one copier's writes to the primaries of the target, and finds the keys that they leave in doubt. Lives on that copier's thread.
final class TargetWriter {
    /// What the reply to a command has to be.
    enum Expectation {
        /// Neither an error nor null: the source has passed the command on because it changed something.
        case success
        /// To MULTI, or to a command that it queues.
        case queued
        /// To the EXEC of an EXISTS or HLEN, an HEXISTS for each field, and a write: all of them were there, and the write is a success.
        case existed(keys: Int, fields: Int)
        /// To the EXEC of so many writes: none is an error.
        case executed(count: Int)
        /// To Memcached's `add`.
        case storedOrKept

        /// Those to MULTI and to the commands that it queues.
        fileprivate var earlierReplies: Int {
            switch self {
            case .existed(_, let fields): 3 + fields
            case .executed(let count): 1 + count
            default: 0
            }
        }
    }

    /// The commands for one primary.
    private final class Queue {
        var commands = ReplyWriter()
        var sent: [Sent] = []
    }

    /// Its keys are places in `keyEnds`: those that it writes, and behind them those that it only reads.
    private struct Sent {
        let expectation: Expectation
        let keys: Range<Int>
        var readCount = 0

        var written: Range<Int> { keys.dropLast(readCount) }
    }

    /// A batch is sent when it has so many bytes.
    private static let batchBytes = 512 << 10

    /// Keys that the target may not have as the source does. No write is sent for them.
    var doubts: Set<[UInt8]> = []
    /// The commands write whole values, so an error that is not passing would come again.
    var isRepairing = false
    var idle: Pipe.Idle = {}
    private(set) var problem = ""
    /// The error that it has thrown is that the target is full.
    private(set) var lacksMemory = false
    private(set) var storedCount = 0
    private(set) var keptCount = 0
    private(set) var layout: Layout

    /// The target then neither expires nor evicts keys.
    let isInImportMode: Bool
    private let context: ImportContext
    private var pipes: [NodeAddress: Pipe] = [:]
    private var queues: [Queue] = []
    private var keyBytes = ByteBuffer()
    private var keyEnds = [0]
    private var byteCount = 0
    /// Keys that a write has not found. It has run all the same, and may have made them anew without their TTLs.
    private var spoiled: Set<[UInt8]> = []
    /// The first reply of the present primary that says that it is full.
    private var refusalForMemory: String?

    init(_ context: ImportContext) {
        (self.context, isInImportMode) = (context, context.isInImportMode.load(ordering: .relaxed))
        layout = context.target.withLock { $0 }
    }

    /// Adds a command that `write` encodes. Its keys have one owner.
    func add(
        keys: some Sequence<Int>, reading others: [Int] = [], of arguments: Arguments, slot: Int,
        expecting expectation: Expectation = .success,
        _ write: (inout ReplyWriter) -> Void
    ) throws {
        let first = keyEnds.count
        for index in keys { keep(arguments[index]) }
        for index in others { keep(arguments[index]) }
        try add(
            Sent(expectation: expectation, keys: first..<keyEnds.count, readCount: others.count), slot: slot,
            write)
    }

    func add(
        key: [UInt8], expecting expectation: Expectation = .success, _ write: (inout ReplyWriter) -> Void
    ) throws {
        keep(key.span.raw)
        try add(
            Sent(expectation: expectation, keys: keyEnds.count - 1..<keyEnds.count), slot: key.slot, write)
    }

    /// Adds encoded writes to one key, which take effect together.
    func add(key: [UInt8], commands: RawSpan, count: Int) throws {
        try add(key: key, expecting: count == 1 ? .success : .executed(count: count)) {
            if count > 1 { $0.buffer.append("*1\r\n$5\r\nMULTI\r\n" as StaticString) }
            $0.buffer.append(commands)
            if count > 1 { $0.buffer.append("*1\r\n$4\r\nEXEC\r\n" as StaticString) }
        }
    }

    private func keep(_ key: RawSpan) {
        keyBytes.append(key)
        keyEnds.append(keyBytes.count)
    }

    private func add(_ sent: Sent, slot: Int, _ write: (inout ReplyWriter) -> Void) throws {
        if queues.isEmpty {
            layout = context.target.withLock { $0 }
            queues = layout.shards.map { _ in Queue() }
        }
        let queue = queues[layout.owners[slot]]
        let before = queue.commands.buffer.count
        write(&queue.commands)
        queue.sent += repeatElement(
            Sent(expectation: .queued, keys: sent.keys, readCount: sent.readCount),
            count: sent.expectation.earlierReplies)
        queue.sent.append(sent)
        byteCount += queue.commands.buffer.count - before
        if byteCount >= Self.batchBytes { try flush() }
    }

    func pipe(to node: NodeAddress) throws -> Pipe {
        if let known = pipes[node] { return known }
        let pipe = try Pipe(toTarget: node, context.options, idle)
        if isInImportMode {
            // The `Importer` learns of a mode that has ended, and copies again.
            do { try pipe.run(["CLIENT", "IMPORT-SOURCE", "ON"], nil, idle) } catch let refusal as ImportError
            {
                throw LinkError(refusal.description)
            }
        }
        pipes[node] = pipe
        return pipe
    }

    /// Lends a connection for other commands, after the writes so far.
    func withPipe(to node: NodeAddress, _ body: (Pipe) throws -> Void) throws {
        try flush()
        do { try body(try pipe(to: node)) } catch {
            pipes[node] = nil
            throw error
        }
    }

    /// Sends the batch to all primaries, and then reads their replies.
    func flush() throws {
        guard !queues.isEmpty else { return }
        let batch = zip(layout.shards.map(\.primary), exchange(&queues, with: [])).filter { !$1.sent.isEmpty }
        var awaited: [(Pipe, Queue)] = []
        for (node, queue) in batch {
            do {
                let pipe = try pipe(to: node)
                try pipe.send(queue.commands.buffer.bytes.copied())
                awaited.append((pipe, queue))
            } catch let failure as LinkError {
                lose(queue.sent[...], on: node, failure)
            }
        }
        for (pipe, queue) in awaited { try readReplies(to: queue, from: pipe) }
        keyBytes.removeAll(keepingCapacity: keyBytes.count <= Self.batchBytes)
        (keyEnds, byteCount) = ([0], 0)
        // At once, since the source may be gone before they are read again.
        for key in exchange(&spoiled, with: []) { try unlink(key) }
        try flush()
    }

    func unlink(_ key: [UInt8]) throws {
        try add(key: key) {
            $0.array(2)
            $0.bulk("UNLINK")
            $0.bulk(key.span.raw)
        }
    }

    private func readReplies(to queue: Queue, from pipe: Pipe) throws {
        var (left, silentSeconds) = (queue.sent[...], 0)
        // A primary that stands still may yet run what it was sent, so no other connection may write these keys before it has answered.
        let wait = { [self] in
            try idle()
            silentSeconds += 1
            guard context.target.withLock({ $0.shards.contains { $0.primary == pipe.address } }) else {
                throw LinkError("\(pipe.address) is no primary any more")
            }
            guard silentSeconds < context.options.timeoutSeconds else {
                throw ImportError("\(pipe.address): no answer within \(silentSeconds) s")
            }
        }
        let node = pipe.address
        refusalForMemory = nil
        do {
            try pipe.read(left.count, wait) { reply in
                let sent = left.removeFirst()
                let keys = sent.keys
                // A command with several keys passes a doubt on.
                let usesDoubt =
                    keys.count > 1 && !doubts.isEmpty && keys.contains { doubts.contains(key($0)) }
                if try !meets(reply, sent.expectation, keys, from: node) || usesDoubt {
                    doubts.formUnion(sent.written.map(key))
                    if case .existed = sent.expectation, sent.written.count == 1,
                        case .array(let results)? = try? Reply(reply), results.first == .integer(0)
                    {
                        spoiled.insert(key(keys.lowerBound))
                    }
                }
            }
            guard let refusalForMemory else { return }
            // The layout may be older than the keys that the primary can evict.
            let info = infoFields(of: try pipe.run(["INFO"], nil, wait).text)
            lacksMemory = !Layout.Shard(primary: node, slots: [], info: info).mayRefuseByChance
            if lacksMemory { throw ImportError(refusalForMemory) }
        } catch let failure as LinkError {
            lose(left, on: node, failure)
        }
    }

    private func key(_ place: Int) -> [UInt8] {
        keyBytes.copy(keyEnds[place - 1]..<keyEnds[place])
    }

    private func lose(_ sent: ArraySlice<Sent>, on node: NodeAddress, _ failure: LinkError) {
        (pipes[node], problem) = (nil, failure.description)
        for one in sent { doubts.formUnion(one.written.map(key)) }
    }

    private func meets(
        _ reply: RawSpan, _ expectation: Expectation, _ keys: Range<Int>, from node: NodeAddress
    ) throws -> Bool {
        if reply.byte(at: 0) == UInt8(ascii: "-") {
            let text = reply.extracting(1..<reply.byteCount - 2).text
            let error = String(text.trimmingPrefix("EXECABORT Transaction discarded because of: "))
            let name = key(keys.lowerBound)
            problem = "\(node) refused the key \(name.shown): \(error)"
            if error.hasPrefix("OOM") {
                refusalForMemory = refusalForMemory ?? problem
                return false
            }
            let isFinal = isRepairing && !doubts.contains(name) || error.hasPrefix("NOPERM")
            if isFinal, !Pipe.isPassing(error) { throw ImportError(problem) }
            return false
        }
        let isNegative = reply.byte(at: 1) == UInt8(ascii: "-")
        switch expectation {
        case .success:
            return !isNegative || reply.byte(at: 0) == UInt8(ascii: ":")
                || reply.byte(at: 0) == UInt8(ascii: "+")
        case .queued: return true
        case .existed(let keys, let fields):
            guard case .array(let results)? = try? Reply(reply), let outcome = results.last,
                case .integer(let found)? = results.first
            else {
                return false
            }
            if case .error = outcome { return false }
            return found >= keys
                && results.dropFirst().dropLast() == Array(repeating: .integer(1), count: fields)[...]
                && outcome != .null
        case .executed:
            guard case .array(let results)? = try? Reply(reply) else { return false }
            for case .error(let text) in results {
                let line = [UInt8(ascii: "-")] + text + "\r\n".utf8
                return try meets(line.span.raw, .success, keys, from: node)
            }
            return true
        case .storedOrKept:
            let text = reply.text.split(whereSeparator: \.isNewline).last ?? ""
            guard text == "STORED" || text == "NOT_STORED" else {
                throw ImportError("\(node) refused the key \(key(keys.lowerBound).shown): \(text)")
            }
            if text == "STORED" { storedCount += 1 } else { keptCount += 1 }
            return true
        }
    }
}

/// Finds the commands in bytes of RESP.
struct CommandReader: ~Copyable {
    private var parser = RequestParser()
    private var ranges: [ArgumentRange] = []

    /// Shows each whole command to `body`, and returns the bytes that they take. The next call's bytes begin behind those.
    mutating func read(_ bytes: RawSpan, _ body: (Arguments, _ whole: RawSpan) throws -> Void) throws -> Int {
        let limits = RequestParser.Limits(
            maxBulkLength: 3 << 30, maxRequestLength: 3 << 30, isAuthenticated: true)
        var used = 0
        while used < bytes.byteCount {
            let rest = bytes.from(used)
            var found = exchange(&ranges, with: [])
            found.removeAll(keepingCapacity: true)
            let outcome = parser.next(rest, limits: limits, appendingTo: &found)
            if case .incomplete = outcome { break }
            guard case .request(let length) = outcome, !found.isEmpty else {
                throw ImportError("the replication stream is malformed")
            }
            let parsed = found
            try body(Arguments(bytes: rest, ranges: parsed.span), rest.extracting(0..<length))
            (used, ranges) = (used + length, parsed)
        }
        return used
    }
}
