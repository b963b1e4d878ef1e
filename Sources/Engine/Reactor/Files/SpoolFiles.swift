import Glibc

/// A queue of bytes on the disk. Every call blocks.
///
/// The files have no names, so a process that is killed leaves nothing behind, and they are not synced. Each is closed once it has been
/// read, which frees its space.
package struct SpoolFiles: Sendable {
    private struct File {
        let descriptor: Int32
        var writtenBytes = 0
        var readBytes = 0
    }

    /// A file takes this much, or a quarter of what is stored, so that their number stays small.
    private static let fileBytesMin = 64 << 20

    private let path: String
    private var files: [File] = []
    private var storedBytes = 0

    /// - Parameter name: what a file is called for a moment.
    package init(in folder: String, name: String) { path = folder + "/" + name }

    package mutating func removeAll() {
        for file in files { _ = close(file.descriptor) }
        (files, storedBytes) = ([], 0)
    }

    /// Includes what has been read of the oldest file.
    package var bytesOnDisk: Int { storedBytes + (files.first?.readBytes ?? 0) }

    package mutating func append(_ bytes: RawSpan) throws(DiskError) {
        if files.last?.writtenBytes ?? .max >= max(Self.fileBytesMin, storedBytes / 4) {
            files.append(File(descriptor: try create()))
        }
        let file = files[files.count - 1]
        var done = 0
        while done < bytes.byteCount {
            let count = unsafe bytes.extracting(droppingFirst: done).withUnsafeBytes {
                unsafe pwrite(file.descriptor, $0.baseAddress, $0.count, off_t(file.writtenBytes + done))
            }
            done += try Self.progress(of: count)
        }
        files[files.count - 1].writtenBytes += done
        storedBytes += done
    }

    /// Takes the oldest bytes, and returns how many. Some must be stored.
    package mutating func take(into room: inout MutableRawSpan) throws(DiskError) -> Int {
        let file = files[0]
        let wanted = min(room.byteCount, file.writtenBytes - file.readBytes)
        var done = 0
        while done < wanted {
            let count = unsafe room.withUnsafeMutableBytes { memory in
                unsafe pread(
                    file.descriptor, memory.baseAddress.map { unsafe $0 + done }, wanted - done,
                    off_t(file.readBytes + done))
            }
            done += try Self.progress(of: count)
        }
        files[0].readBytes += wanted
        storedBytes -= wanted
        if files[0].readBytes == file.writtenBytes { _ = close(files.removeFirst().descriptor) }
        return wanted
    }

    private func create() throws(DiskError) -> Int32 {
        let descriptor = unsafe open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw DiskError(errno: errno) }
        guard unsafe unlink(path) == 0 else {
            let error = DiskError(errno: errno)
            _ = close(descriptor)
            // Some file systems remove only closed files.
            _ = unsafe unlink(path)
            throw error
        }
        return descriptor
    }

    private static func progress(of result: Int) throws(DiskError) -> Int {
        if result > 0 || result < 0 && errno == EINTR { return max(0, result) }
        throw DiskError(errno: result == 0 ? EIO : errno)
    }
}
