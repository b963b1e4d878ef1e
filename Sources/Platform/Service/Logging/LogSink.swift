import Glibc
import Configuration
import Logging
import Reactor
import Synchronization

/// Where log lines go: a bounded queue that any thread appends to, and one thread that writes it to the file.
///
/// A core that logs takes a lock for the time of one copy and never waits for the disk: a slow disk or a reader that
/// sleeps at the other end of a pipe fills the queue, and lines beyond it are counted and dropped.
///
/// Critical lines, which mostly say why a node does not start, go to standard error too where the log is a file.
package final class LogSink: Sendable {
    /// Bytes of lines that may wait. What does not fit is dropped and counted.
    static let queueBytesMax = 1 << 20

    private struct Queue: Sendable {
        var bytes: [UInt8] = []
        /// Those of critical lines once more.
        var critical: [UInt8] = []
        var dropped = 0
        var wantsReopen = false
        var isWriting = false
    }

    private let queue = Mutex(Queue())
    private let levelIndex: Atomic<Int>
    /// A pipe: one byte for each reason to look at the queue. The writer sleeps reading it.
    private let wakePipe: Pipe
    package let format: Settings.LogFormat
    private let isFile: Bool

    /// Opens the file (empty: standard output) and starts the writer. Fails with the operating system's words.
    package init(path: String, format: Settings.LogFormat, level: Settings.LogLevel) throws(ConfigFiles
        .Refusal)
    {
        self.format = format
        isFile = !path.isEmpty
        levelIndex = Atomic(LogSink.index(of: level))
        let file = try LogFile(path: path)
        CrashReport.copy(toLog: path, format: format)
        guard let pipe = Pipe() else { throw ConfigFiles.Refusal.last() }
        // A full pipe wakes well enough: nobody waits to write to it.
        _ = fcntl(pipe.write, F_SETFL, O_NONBLOCK)
        wakePipe = pipe
        do throws(PinnedThread.Failure) {
            // Not joined: it lives as long as the process.
            _ = try PinnedThread(name: "log") { self.write(to: file) }
        } catch {
            throw ConfigFiles.Refusal(text: error.description)
        }
    }

    /// The least level that is worth a line, for all loggers at once: CONFIG SET loglevel changes it.
    package var level: Settings.LogLevel {
        get { Settings.LogLevel.allCases[levelIndex.load(ordering: .relaxed)] }
        set { levelIndex.store(LogSink.index(of: newValue), ordering: .relaxed) }
    }

    private static func index(of level: Settings.LogLevel) -> Int {
        Settings.LogLevel.allCases.firstIndex(of: level) ?? 0
    }

    /// Opens the file anew before the next line (SIGHUP).
    package func reopen() {
        queue.withLock { $0.wantsReopen = true }
        wake()
    }

    /// Waits until what was logged so far is written, a second at most: before the process ends.
    package func flush() {
        for _ in 0..<1000 {
            if hasDrained { return }
            usleep(1000)
        }
    }

    /// Whether every line taken has been written.
    var hasDrained: Bool { queue.withLock { $0.bytes.isEmpty && !$0.isWriting } }

    package func append(_ line: LogLine) {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(160)
        line.append(to: &bytes, as: format)
        let isFirst = queue.withLock { queue in
            guard queue.bytes.count + bytes.count <= LogSink.queueBytesMax else {
                queue.dropped += 1
                return false
            }
            queue.bytes += bytes
            if isFile, line.level == .critical { queue.critical += bytes }
            return queue.bytes.count == bytes.count
        }
        if isFirst { wake() }
    }

    private func wake() {
        // Safe: write reads one byte during the call.
        unsafe withUnsafeBytes(of: UInt8(0)) { _ = unsafe Glibc.write(wakePipe.write, $0.baseAddress, 1) }
    }

    /// The writer thread's life.
    private func write(to first: LogFile) {
        var file = first
        var standardError = LogFile.standardError
        var reasons = [UInt8](repeating: 0, count: 256)
        while true {
            // Safe: read fills the array it is given, at most its length.
            guard unsafe Glibc.read(wakePipe.read, &reasons, reasons.count) > 0 || errno == EINTR else {
                return
            }
            let taken = queue.withLock { queue in
                defer { queue = Queue(isWriting: true) }
                return queue
            }
            if taken.wantsReopen { file.reopen() } else { file.reopenIfMoved() }
            file.write(taken.bytes)
            sayDropped(taken.dropped, in: &file)
            standardError.write(taken.critical)
            queue.withLock { $0.isWriting = false }
        }
    }

    /// Says how many lines are missing, where that can be said.
    private func sayDropped(_ dropped: Int, in file: inout LogFile) {
        let missing = dropped + file.lost
        guard missing > 0 else { return }
        file.lost = 0
        file.write(droppedLine(missing))
        // Not even that line: the next one will say it.
        if file.lost > 0 { file.lost = missing }
    }

    private func droppedLine(_ count: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        LogLine(
            millis: SystemClock.wallNanos / 1_000_000, level: .warning,
            message: "log lines dropped: the log could not be written, or not fast enough",
            metadata: ["count": "\(count)"]
        ).append(to: &bytes, as: format)
        return bytes
    }
}

extension LogSink {
    /// Bypasses the log. A failure to write has nowhere to be reported.
    static func writeToStandardError(_ text: String) {
        let bytes = Array(text.utf8)
        // The call reads `bytes.count` bytes and does not keep the address.
        _ = unsafe Glibc.write(STDERR_FILENO, bytes, bytes.count)
    }
}
