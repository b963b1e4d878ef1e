import Glibc
import Reactor
import Wire

/// A file or pipe of MONITOR's output, read line by line. It holds one piece of the input, or one longer line.
struct Recording: ~Copyable {
    enum Step {
        case line
        /// It is no line of MONITOR's, or is too long.
        case unreadable
        /// A pipe has nothing yet.
        case waiting
        case end(isCutOff: Bool)
    }

    static var lineBytesMax: Int { 256 << 20 }
    private static var pieceBytes: Int { 256 << 10 }

    /// Of the line that `next` has reported last, from 1.
    private(set) var lineNumber = 0
    private let path: String
    private let descriptor: Int32
    private var buffer = ByteBuffer()
    /// Where the next line begins, and how far it is known to have no end.
    private var start = 0
    private var searched = 0
    private var isTooLong = false

    /// - Parameter path: `-` is the standard input.
    static func open(_ path: String) throws(OptionError) -> Recording {
        // Unsafe: the call only reads the path.
        let opened = unsafe path == "-" ? dup(0) : Glibc.open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard opened >= 0 else { throw OptionError("cannot read \(path): \(errorName(errno))") }
        return Recording(path: path, descriptor: opened)
    }

    private init(path: String, descriptor: Int32) { (self.path, self.descriptor) = (path, descriptor) }

    deinit { close(descriptor) }

    /// Passes over empty lines and the `OK` with which MONITOR begins. A last line without an end may be cut anywhere, and is not read.
    mutating func next(into line: inout MonitorLine) throws(OptionError) -> Step {
        while true {
            guard let end = lineEnd() else {
                guard let count = try readPiece() else { return .waiting }
                if count == 0 { return .end(isCutOff: isTooLong || start < buffer.count) }
                continue
            }
            var range = start..<(end > start && buffer.bytes.byte(at: end - 1) == 0x0D ? end - 1 : end)
            (start, searched, lineNumber) = (end + 1, end + 1, lineNumber + 1)
            if exchange(&isTooLong, with: false) { return .unreadable }
            if lineNumber == 1,
                buffer.bytes.extracting(range).extracting(first: 3).copied() == Array("\u{FEFF}".utf8)
            {
                range = range.dropFirst(3)
            }
            let all = buffer.bytes
            let text = all.extracting(range)
            if line.read(text) { return .line }
            if !text.isEmpty, !text.spells("ok"), !text.spells("+ok") { return .unreadable }
        }
    }

    private mutating func lineEnd() -> Int? {
        let from = searched
        // Unsafe: memchr reads the bytes of the span during the call only.
        let found: Int? = unsafe buffer.bytes.from(from).withUnsafeBytes { rest in
            guard let base = rest.baseAddress, let hit = unsafe memchr(base, 0x0A, rest.count) else {
                return nil
            }
            return unsafe from + (UnsafeRawPointer(hit) - base)
        }
        searched = found ?? buffer.count
        return found
    }

    /// Returns the number of bytes read, 0 at the end; nil if there are none yet.
    private mutating func readPiece() throws(OptionError) -> Int? {
        if buffer.count - start > Self.lineBytesMax { (isTooLong, start) = (true, buffer.count) }
        if start == buffer.count {
            buffer.removeAll(keepingCapacity: buffer.capacity <= 4 * Self.pieceBytes)
        } else if start > 0 {
            buffer.removePrefix(start)
        }
        (start, searched) = (0, buffer.count)
        var asked = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        // Unsafe: each call uses its memory only while it runs.
        guard unsafe poll(&asked, 1, 0) > 0 else { return nil }
        var (count, code) = (0, Int32(0))
        let descriptor = descriptor
        _ = buffer.append(upTo: Self.pieceBytes) { room in
            count = unsafe room.withUnsafeMutableBytes { unsafe read(descriptor, $0.baseAddress, $0.count) }
            code = errno
            return max(0, count)
        }
        guard count < 0 else { return count }
        guard code == EINTR || code == EAGAIN else {
            throw OptionError("cannot read \(path): \(errorName(code))")
        }
        return nil
    }
}
