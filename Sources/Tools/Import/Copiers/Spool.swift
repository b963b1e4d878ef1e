import Glibc
import Reactor
import Service

/// A temporary file without a name, written once and then read.
final class Spool {
    private let directory = ServiceManager.environment("TMPDIR") ?? "/tmp"
    private let file: Int32
    private var readCount = 0

    // Safe: each call uses its array or string only while it runs.
    init() throws {
        var path = Array("\(directory)/coronet-import-XXXXXX".utf8CString)
        file = unsafe mkstemp(&path)
        guard file >= 0, unsafe unlink(path) == 0 else { throw failure("create") }
    }

    deinit { close(file) }

    func append(_ bytes: [UInt8]) throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = unsafe rest.withUnsafeBytes { unsafe write(file, $0.baseAddress, $0.count) }
            guard count >= 0 || errno == EINTR else { throw failure("write") }
            rest = rest.dropFirst(max(0, count))
        }
    }

    func rewind() { readCount = 0 }

    /// The next bytes; none at the end.
    func read() throws -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: 32 << 10)
        let count = unsafe pread(file, &bytes, bytes.count, readCount)
        guard count >= 0 else { throw failure("read") }
        readCount += count
        return Array(bytes[..<count])
    }

    private func failure(_ verb: String) -> ImportError {
        ImportError(
            "cannot \(verb) a temporary file in \(directory): \(errorName(errno)); TMPDIR names another directory"
        )
    }
}
