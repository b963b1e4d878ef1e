import ClusterAdmin
import Glibc
import Reactor
import Synchronization
import Wire

/// `coronet cluster restore-ttls`: repairs the data of an import by a release up to 0.8.0, which wrote deadlines about 1,100 years late
/// until it ended. It can be repeated. Each primary is scanned by a thread of its own.
package final class DeadlineRestorer: Sendable {
    private struct Progress {
        var scannedCount = 0
        var restoredCount = 0
        var endedThreads = 0
        /// The first error of the present pass that another pass would meet again, and the first that it may not.
        var refusal: String?
        var outage: String?
    }

    /// A full server refuses HPEXPIREAT, although this one stores nothing new.
    private static let scriptForFullTarget =
        "#!lua flags=allow-oom\nreturn redis.call('HPEXPIREAT', KEYS[1], unpack(ARGV))"

    private static let delayMillis: Int64 = 1 << 45

    /// Nil for a deadline that is not postponed.
    private static func original(of time: Int64) -> Int64? {
        (delayMillis..<2 * delayMillis).contains(time) ? time - delayMillis : nil
    }

    private let options: ImportOptions
    private let progress = Mutex(Progress())

    package init(_ options: ImportOptions) { self.options = options }

    /// Makes passes until one has covered a target that did not change meanwhile, or none has set a deadline for the time-out.
    package func run(report: (ImportEvent) -> Void) throws {
        // A wrong address or login is no outage to wait for.
        _ = try Pipe(toTarget: options.target.address, options).run(["INFO"], nil) {}
        let target = LayoutReader(options.target)
        // The last layout has the primaries to scan while one of them does not answer.
        var (layout, restored, restoredAt) = (Layout?.none, 0, SystemClock.monotonic)
        while true {
            progress.withLock { $0 = Progress(restoredCount: $0.restoredCount) }
            noting { layout = try target.read() }
            if let layout {
                scan(layout.shards, report: report)
                noting {
                    guard !layout.isMoving, layout.hasOwners(of: try target.read()) else {
                        throw LinkError("the target's slots are moving")
                    }
                }
            } else if progress.withLock(\.outage) != nil {
                noting { scan(try target.livePrimaries(), report: report) }
            }
            let pass = progress.withLock { $0 }
            if pass.restoredCount > restored {
                (restored, restoredAt) = (pass.restoredCount, SystemClock.monotonic)
            }
            guard let problem = pass.outage ?? pass.refusal else { break }
            guard pass.outage != nil, !options.hasTimedOut(since: restoredAt) else {
                throw ImportError(
                    "some keys of the target may never expire, since their TTLs could not be restored: \(problem)"
                )
            }
            report(ImportEvent("progress", "Waiting to restore the TTLs: \(problem)"))
            usleep(500_000)
        }
        report(
            ImportEvent("restored", "Restored \(counted(restored, "TTL")).", [("ttls", .integer(restored))]))
    }

    private func noting(_ work: () throws -> Void) {
        do { try work() } catch { note(error) }
    }

    private func note(_ error: any Error) {
        progress.withLock {
            if error is ImportError {
                $0.refusal = $0.refusal ?? "\(error)"
            } else {
                $0.outage = $0.outage ?? "\(error)"
            }
        }
    }

    private func scan(_ shards: [Layout.Shard], report: (ImportEvent) -> Void) {
        var threads: [Job] = []
        for shard in shards {
            let work: @Sendable () -> Void = { [self] in
                noting { try scan(shard) }
                progress.withLock { $0.endedThreads += 1 }
            }
            noting { threads.append(try Job(name: "deadlines", work)) }
        }
        let total = shards.reduce(0) { $0 + $1.keyCount(in: options.filledDatabase) }
        repeat {
            let done = min(total, progress.withLock(\.scannedCount))
            report(
                ImportEvent(
                    "progress", "Restoring the TTLs: \(done) of \(counted(total, "key"))",
                    [("keys", .integer(done))]))
            usleep(10_000)
        } while progress.withLock(\.endedThreads) < threads.count
        for thread in threads { thread.join() }
    }

    // MARK: One primary

    /// Each page of keys takes two round trips. Its new deadlines travel with the next SCAN.
    private func scan(_ shard: Layout.Shard) throws {
        // A primary that stands still may be replaced, which the next pass finds.
        let pipe = try Pipe(toTarget: shard.primary, options, timeoutSeconds: min(10, options.timeoutSeconds))
        var (cursor, changeCount) = (Optional("0"), 0)
        while true {
            if let cursor { pipe.add(["SCAN", cursor, "COUNT", "1000"]) }
            let changed = try readNumbers(changeCount, from: pipe).count { $0 == 1 }
            progress.withLock { $0.restoredCount += changed }
            guard cursor != nil else { return }
            let (keys, next) = try pipe.readScan {}
            if shard.mayHaveFieldDeadlines(in: options.filledDatabase) {
                let types = try ask(pipe, keys.map { [word("TYPE"), $0] })
                try restoreFields(of: zip(keys, types).filter { $1.text == "hash" }.map(\.0), through: pipe)
            }
            for key in keys {
                pipe.output.buffer.append("*2\r\n$11\r\nPEXPIRETIME\r\n" as StaticString)
                pipe.output.bulk(key.span.raw)
            }
            (cursor, changeCount) = (next, 0)
            for (key, time) in zip(keys, try readNumbers(keys.count, from: pipe)) {
                guard let deadline = Self.original(of: time) else { continue }
                pipe.output.buffer.append("*5\r\n$9\r\nPEXPIREAT\r\n" as StaticString)
                pipe.output.bulk(key.span.raw)
                pipe.output.bulk(integer: deadline)
                // A client may have removed or shortened the TTL since.
                pipe.output.buffer.append("$2\r\nXX\r\n$2\r\nLT\r\n" as StaticString)
                changeCount += 1
            }
            progress.withLock { $0.scannedCount += keys.count }
        }
    }

    /// Sends what has been added, and reads so many replies. A refusal is noted, and gives -1.
    private func readNumbers(_ count: Int, from pipe: Pipe) throws -> [Int64] {
        var numbers: [Int64] = []
        let address = pipe.address
        try pipe.flush()
        try pipe.read(count, {}) { reply in
            let line = reply.extracting(1..<reply.byteCount - 2)
            let number = reply.byte(at: 0) == UInt8(ascii: ":") ? Decimal.parse(line) : nil
            if number == nil { note(Pipe.failure(line.text, of: "a deadline", on: address)) }
            numbers.append(number ?? -1)
        }
        return numbers
    }

    private func restoreFields(of hashes: [[UInt8]], through pipe: Pipe) throws {
        var open = hashes.map { (key: $0, cursor: word("0")) }[...]
        while !open.isEmpty {
            let some = Array(open.prefix(64))
            open = open.dropFirst(64)
            var pages: [(key: [UInt8], fields: [[UInt8]])] = []
            let scans = some.map {
                [word("HSCAN"), $0.key, $0.cursor] + ["COUNT", "200", "NOVALUES"].map(word)
            }
            for case (let hash, .array(let parts)) in zip(some, try ask(pipe, scans)) {
                guard parts.count == 2, case .array(let fields) = parts[1] else {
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
                for case (let field, .integer(let late)) in zip(page.fields, times) {
                    guard let time = Self.original(of: late) else { continue }
                    changes.append([page.key] + ["\(time)", "XX", "FIELDS", "1"].map(word) + [field])
                }
            }
            var replies = try ask(pipe, changes.map { [word("HPEXPIREAT")] + $0 }, expecting: "OOM")
            let refused = zip(changes, replies).filter { $1.text.hasPrefix("OOM") }.map(\.0)
            replies += try ask(pipe, refused.map { ["EVAL", Self.scriptForFullTarget, "1"].map(word) + $0 })
            let changed = replies.count { $0 == .array([.integer(1)]) || $0 == .array([.integer(2)]) }
            progress.withLock { $0.restoredCount += changed }
        }
    }

    private func word(_ text: String) -> [UInt8] { Array(text.utf8) }

    /// Notes the errors among the replies, except for those that begin as expected.
    private func ask(_ pipe: Pipe, _ commands: [[[UInt8]]], expecting expected: String = "WRONGTYPE") throws
        -> [Reply]
    {
        var replies: [Reply] = []
        for command in commands { pipe.add(binary: command) }
        try pipe.exchange(commands.count, {}) { reply in
            if case .error = reply, !reply.text.hasPrefix(expected) {
                let name = String(decoding: commands[replies.count][0], as: UTF8.self)
                note(Pipe.failure(reply.text, of: name, on: pipe.address))
            }
            replies.append(reply)
        }
        return replies
    }
}
