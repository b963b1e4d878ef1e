import Commands
import Synchronization
import Wire

/// Sends one copier's writes to the primaries of the target, and finds the keys that they leave in doubt. Lives on that copier's thread.
final class TargetWriter {
    /// What the reply to a command has to be.
    enum Expectation {
        /// Neither an error nor null: the source has passed the command on because it changed something.
        case success
        /// To PEXPIRETIME.
        case key, deadline
        /// No field is missing.
        case fields
        /// To Memcached's `add`.
        case storedOrKept
    }

    /// The commands for one primary.
    private final class Queue {
        var commands = ReplyWriter()
        /// `keys` are places in `keyEnds`.
        var sent: [(expectation: Expectation, keys: Range<Int>)] = []
    }

    /// A batch is sent when it has so many bytes.
    private static let batchBytes = 512 << 10

    /// Keys that the target may not have as the source does. No write is sent for them.
    var doubts: Set<[UInt8]> = []
    /// The commands write whole values, so an error that is not passing would come again.
    var isRepairing = false
    var idle: Pipe.Idle = {}
    private(set) var problem = ""
    private(set) var storedCount = 0
    private(set) var keptCount = 0
    private(set) var layout: Layout

    private let context: ImportContext
    private var pipes: [NodeAddress: Pipe] = [:]
    private var queues: [Queue] = []
    private var keyBytes = ByteBuffer()
    private var keyEnds = [0]
    private var byteCount = 0

    init(_ context: ImportContext) {
        self.context = context
        layout = context.target.withLock { $0 }
    }

    /// Adds a command that `write` encodes. Its keys have one owner.
    func add(
        keys: some Sequence<Int>, of arguments: Arguments, slot: Int,
        expecting expectation: Expectation = .success,
        _ write: (inout ReplyWriter) -> Void
    ) throws {
        let first = keyEnds.count
        for index in keys { keep(arguments[index]) }
        try add(keys: first..<keyEnds.count, slot: slot, expectation, write)
    }

    func add(
        key: [UInt8], expecting expectation: Expectation = .success, _ write: (inout ReplyWriter) -> Void
    ) throws {
        keep(key.span.raw)
        try add(keys: keyEnds.count - 1..<keyEnds.count, slot: key.slot, expectation, write)
    }

    private func keep(_ key: RawSpan) {
        keyBytes.append(key)
        keyEnds.append(keyBytes.count)
    }

    private func add(
        keys: Range<Int>, slot: Int, _ expectation: Expectation, _ write: (inout ReplyWriter) -> Void
    ) throws {
        if queues.isEmpty {
            layout = context.target.withLock { $0 }
            queues = layout.shards.map { _ in Queue() }
        }
        let queue = queues[layout.owners[slot]]
        let before = queue.commands.buffer.count
        write(&queue.commands)
        queue.sent.append((expectation, keys))
        byteCount += queue.commands.buffer.count - before
        if byteCount >= Self.batchBytes { try flush() }
    }

    func pipe(to node: NodeAddress) throws -> Pipe {
        let pipe =
            try pipes[node]
            ?? Pipe(to: node, of: context.options.target, timeoutSeconds: context.options.timeoutSeconds)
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
        do {
            try pipe.read(left.count, wait) { reply in
                let (expectation, keys) = left.removeFirst()
                // A command with several keys passes a doubt on.
                let usesDoubt =
                    keys.count > 1 && !doubts.isEmpty && keys.contains { doubts.contains(key($0)) }
                if try !meets(reply, expectation, keys, from: node) || usesDoubt {
                    doubts.formUnion(keys.map(key))
                }
            }
        } catch let failure as LinkError {
            lose(left, on: node, failure)
        }
    }

    private func key(_ place: Int) -> [UInt8] {
        keyBytes.copy(keyEnds[place - 1]..<keyEnds[place])
    }

    private func lose(
        _ sent: ArraySlice<(expectation: Expectation, keys: Range<Int>)>, on node: NodeAddress,
        _ failure: LinkError
    ) {
        (pipes[node], problem) = (nil, failure.description)
        for (_, keys) in sent { doubts.formUnion(keys.map(key)) }
    }

    private func meets(
        _ reply: RawSpan, _ expectation: Expectation, _ keys: Range<Int>, from node: NodeAddress
    ) throws -> Bool {
        if reply.byte(at: 0) == UInt8(ascii: "-") {
            let (error, name) = (reply.extracting(1..<reply.byteCount - 2).text, key(keys.lowerBound))
            problem = "\(node) refused the key \(name.shown): \(error)"
            let isFinal =
                isRepairing && !doubts.contains(name) || error.hasPrefix("OOM") || error.hasPrefix("NOPERM")
            if isFinal, !Pipe.isPassing(error) { throw ImportError(problem) }
            return false
        }
        let isNegative = reply.byte(at: 1) == UInt8(ascii: "-")
        switch expectation {
        case .success:
            return !isNegative || reply.byte(at: 0) == UInt8(ascii: ":")
                || reply.byte(at: 0) == UInt8(ascii: "+")
        case .key: return !isNegative || reply.byte(at: 2) == UInt8(ascii: "1")
        case .deadline: return !isNegative
        case .fields: return !reply.copied().contains(UInt8(ascii: "-"))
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
