import Glibc
import Configuration

/// The file that the lines go to, or standard output. Belongs to the writer's thread.
struct LogFile {
    private let path: String
    private var descriptor: Int32
    /// The file ends in the middle of a line: the disk was full.
    private var isTorn = false
    /// Lines that could not be written since this was last set to 0.
    var lost = 0

    /// Fails with the operating system's words.
    /// - Parameter path: empty: standard output.
    init(path: String) throws(ConfigFiles.Refusal) {
        self.path = path
        descriptor = path.isEmpty ? dup(1) : try Self.open(path)
    }

    private init(descriptor: Int32) {
        path = ""
        self.descriptor = descriptor
    }

    /// Where whoever starts a node hears from it, whatever its log is.
    static var standardError: LogFile { LogFile(descriptor: dup(2)) }

    private static func open(_ path: String) throws(ConfigFiles.Refusal) -> Int32 {
        // Safe: the path is a string that outlives the call.
        let file = unsafe Glibc.open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
        guard file >= 0 else { throw ConfigFiles.Refusal.last() }
        return file
    }

    /// Opens it anew: after it has been moved away, if that is possible.
    mutating func reopen() {
        guard !path.isEmpty, let fresh = try? Self.open(path) else { return }
        close(descriptor)
        descriptor = fresh
        isTorn = false
    }

    /// Follows its name, as Redis does, which opens it for each line: who rotates logs need not tell anybody.
    mutating func reopenIfMoved() {
        var (named, open) = (stat(), stat())
        // Safe: both fill the struct they are given.
        guard !path.isEmpty, unsafe fstat(descriptor, &open) == 0 else { return }
        let isThere = unsafe stat(path, &named) == 0
        if !isThere || named.st_ino != open.st_ino || named.st_dev != open.st_dev { reopen() }
    }

    /// Writes lines. On a full disk they are lost and counted, and the node goes on.
    mutating func write(_ lines: [UInt8]) {
        guard !lines.isEmpty else { return }
        if isTorn, put([UInt8(ascii: "\n")][...]).isEmpty { isTorn = false }
        let rest = isTorn ? lines[...] : put(lines[...])
        guard !rest.isEmpty else { return }
        isTorn = isTorn || rest.startIndex > 0 && lines[rest.startIndex - 1] != UInt8(ascii: "\n")
        lost += rest.count { $0 == UInt8(ascii: "\n") }
    }

    /// Returns what could not be written.
    private func put(_ bytes: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        var rest = bytes
        while !rest.isEmpty {
            // Safe: write reads the bytes of the slice during the call only.
            let count = unsafe rest.withUnsafeBytes {
                unsafe Glibc.write(descriptor, $0.baseAddress, $0.count)
            }
            if count > 0 {
                rest = rest.dropFirst(count)
            } else if errno == EAGAIN {
                // Standard output may be a non-blocking pipe that somebody else set so.
                usleep(10_000)
            } else if errno != EINTR {
                return rest
            }
        }
        return rest
    }
}
