import ClusterAdmin
import Glibc
import Reactor
import Synchronization
import Wire

/// How the target is kept from expiring keys by its own clock. The stream lags, so it may still write to a key whose deadline has passed.
enum DeadlineRule: Sendable {
    /// No stream follows the copy, or the target's user may use neither of the others.
    case asTheyAre
    case importMode
    case postponed
}

/// For a target without import mode: every deadline is written about 1,100 years late, and set right when the import ends. That keeps their
/// order, for conditions such as GT and for `volatile-ttl`.
final class PostponedDeadlines: Sendable {
    /// Twice this is the latest deadline that Redis takes for a field.
    private static let delayMillis: Int64 = 1 << 45

    private static let lookalikesMax = 1_000_000

    /// The source's deadlines that look like postponed ones. They are written as they are.
    private let lookalikes = Mutex<Set<Int64>>([])
    private let hasAny = Atomic(false)
    private let hasHashes = Atomic(false)

    /// - Parameter mayBeOfField: false if it is known to be a key's.
    func postpone(_ deadline: Int64, mayBeOfField: Bool = true) throws -> Int64 {
        guard deadline < 2 * Self.delayMillis else { return deadline }
        guard deadline < Self.delayMillis else {
            let count = lookalikes.withLock {
                $0.insert(deadline)
                return $0.count
            }
            guard count > Self.lookalikesMax else { return deadline }
            throw ImportError(
                "more than \(Self.lookalikesMax) deadlines between the years 3084 and 4199 need a target with import mode"
            )
        }
        hasAny.store(true, ordering: .relaxed)
        if mayBeOfField { hasHashes.store(true, ordering: .relaxed) }
        return max(1, deadline) + Self.delayMillis
    }

    var areInUse: Bool { hasAny.load(ordering: .relaxed) }

    /// Nil for a deadline that was not postponed.
    private func original(of time: Int64) -> Int64? {
        guard time >= Self.delayMillis, time < 2 * Self.delayMillis,
            !lookalikes.withLock({ $0.contains(time) })
        else { return nil }
        return time - Self.delayMillis
    }

    /// Why the target's user could not set deadlines right; nil if it can. Changes nothing.
    static func obstacle(on shard: Layout.Shard, _ options: ImportOptions) throws -> String? {
        let pipe = try Pipe(toTarget: shard.primary, options)
        // A server checks permissions before it looks at the slot, and after it knows the command.
        let probes = [
            ["SCAN", "0", "COUNT", "1"], ["TYPE", "key"], ["PEXPIRETIME", "key"],
            ["HSCAN", "key", "0", "COUNT", "1"],
            ["HPEXPIRETIME", "key", "FIELDS", "1", "field"],
        ]
        for probe in probes { pipe.add(probe) }
        var (left, denied) = (probes[...], [String]())
        try pipe.exchange(probes.count, {}) { reply in
            let name = left.removeFirst()[0]
            guard case .error = reply else { return }
            let isUnknown = reply.text.hasPrefix("ERR unknown") && name != "HPEXPIRETIME"
            if isUnknown || reply.text.hasPrefix("NOPERM") && reply.text.contains("command") {
                denied.append(name)
            }
        }
        return denied.isEmpty ? nil : "the target refuses \(denied.joined(separator: ", "))"
    }

    /// Sets all deadlines right, on all primaries at once. It begins again if the target changes meanwhile.
    func restore(on target: LayoutReader, _ options: ImportOptions) throws {
        let end = SystemClock.monotonic.advanced(byMillis: UInt64(options.timeoutSeconds) * 1000)
        while areInUse {
            do {
                let layout = try target.read()
                try restore(on: layout, options)
                guard !layout.isMoving, layout.hasOwners(of: try target.read()) else {
                    throw LinkError("the target's slots are moving")
                }
                hasAny.store(false, ordering: .relaxed)
            } catch {
                guard !(error is ImportError), SystemClock.monotonic < end else {
                    throw ImportError(
                        "the target's keys do not expire, since their deadlines could not be set: \(error)")
                }
                usleep(200_000)
            }
        }
    }

    private final class Failure: Sendable { let error = Mutex<(any Error)?>(nil) }

    private func restore(on layout: Layout, _ options: ImportOptions) throws {
        let failure = Failure()
        var threads: [Job] = []
        defer { for thread in threads { thread.join() } }
        for shard in layout.shards {
            let looksAtFields =
                hasHashes.load(ordering: .relaxed) && shard.mayHaveFieldDeadlines(in: options.filledDatabase)
            threads.append(
                try Job(name: "deadlines") {
                    do {
                        try self.restore(
                            through: try Pipe(toTarget: shard.primary, options), fields: looksAtFields)
                    } catch {
                        failure.error.withLock { $0 = error }
                    }
                })
        }
        for thread in exchange(&threads, with: []) { thread.join() }
        if let error = failure.error.withLock({ $0 }) { throw error }
    }

    /// Each page of keys takes two round trips. Its new deadlines travel with the next SCAN.
    private func restore(through pipe: Pipe, fields: Bool) throws {
        var (cursor, changeCount) = (Optional("0"), 0)
        while let from = cursor {
            pipe.add(["SCAN", from, "COUNT", "1000"])
            _ = try readNumbers(changeCount, from: pipe)
            let (keys, next) = try pipe.readScan {}
            if fields {
                let types = try ask(pipe, keys.map { [word("TYPE"), $0] })
                try restoreFields(of: zip(keys, types).filter { $1.text == "hash" }.map(\.0), through: pipe)
            }
            for key in keys {
                pipe.output.buffer.append("*2\r\n$11\r\nPEXPIRETIME\r\n" as StaticString)
                pipe.output.bulk(key.span.raw)
            }
            changeCount = 0
            for (key, time) in zip(keys, try readNumbers(keys.count, from: pipe)) {
                guard let deadline = original(of: time) else { continue }
                pipe.output.buffer.append("*3\r\n$9\r\nPEXPIREAT\r\n" as StaticString)
                pipe.output.bulk(key.span.raw)
                pipe.output.bulk(integer: deadline)
                changeCount += 1
            }
            cursor = next
        }
        _ = try readNumbers(changeCount, from: pipe)
    }

    /// Sends what has been added, and reads so many replies.
    private func readNumbers(_ count: Int, from pipe: Pipe) throws -> [Int64] {
        var numbers: [Int64] = []
        let address = pipe.address
        try pipe.flush()
        try pipe.read(count, {}) { reply in
            let line = reply.extracting(1..<reply.byteCount - 2)
            guard reply.byte(at: 0) == UInt8(ascii: ":"), let number = Decimal.parse(line) else {
                throw Pipe.failure(line.text, of: "a deadline", on: address)
            }
            numbers.append(number)
        }
        return numbers
    }

    private func restoreFields(of hashes: [[UInt8]], through pipe: Pipe) throws {
        var open = hashes.map { (key: $0, cursor: word("0")) }[...]
        while !open.isEmpty {
            let some = Array(open.prefix(64))
            open = open.dropFirst(64)
            var pages: [(key: [UInt8], fields: [[UInt8]])] = []
            let options = ["COUNT", "200", "NOVALUES"].map(word)
            for (hash, reply) in zip(
                some, try ask(pipe, some.map { [word("HSCAN"), $0.key, $0.cursor] + options }))
            {
                guard case .array(let parts) = reply, parts.count == 2, case .array(let fields) = parts[1]
                else {
                    throw ImportError("\(pipe.address): unexpected reply to HSCAN")
                }
                if parts[0].text != "0" { open.append((hash.key, word(parts[0].text))) }
                if !fields.isEmpty { pages.append((hash.key, fields.compactMap(\.bytes))) }
            }
            let questions = pages.map {
                [word("HPEXPIRETIME"), $0.key, word("FIELDS"), word("\($0.fields.count)")] + $0.fields
            }
            var changes: [[[UInt8]]] = []
            for case (let page, .array(let times)) in zip(pages, try ask(pipe, questions)) {
                for (field, time) in zip(page.fields, times) {
                    guard case .integer(let late) = time, let time = original(of: late) else { continue }
                    let deadline = word("\(time)")
                    changes.append([word("HPEXPIREAT"), page.key, deadline, word("FIELDS"), word("1"), field])
                }
            }
            try ask(pipe, changes)
        }
    }

    private func word(_ text: String) -> [UInt8] { Array(text.utf8) }

    @discardableResult
    private func ask(_ pipe: Pipe, _ commands: [[[UInt8]]]) throws -> [Reply] {
        var replies: [Reply] = []
        for command in commands { pipe.add(binary: command) }
        try pipe.exchange(commands.count, {}) { reply in
            if case .error = reply {
                let name = String(decoding: commands[replies.count][0], as: UTF8.self)
                throw Pipe.failure(reply.text, of: name, on: pipe.address)
            }
            replies.append(reply)
        }
        return replies
    }
}
