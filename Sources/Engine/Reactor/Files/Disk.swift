import Glibc

/// One name in a folder.
package struct DiskEntry: Equatable, Sendable {
    /// The name, without the folder.
    package var name: String
    /// Bytes; 0 for a folder.
    package var size: Int
    /// Whether it is a folder.
    package var isFolder: Bool

    /// A name in a folder.
    package init(name: String, size: Int, isFolder: Bool) {
        self.name = name
        self.size = size
        self.isFolder = isFolder
    }
}

/// An errno value as an error.
package struct DiskError: Error, Equatable, Sendable, CustomStringConvertible {
    /// As in errno.h.
    package var errno: Int32

    /// An errno value.
    package init(errno: Int32) { self.errno = errno }

    /// There is nothing of that name.
    package static var notFound: DiskError { DiskError(errno: ENOENT) }

    /// The file system does not offer what was asked for, or not in that way. The disk itself is fine.
    package var isUnsupported: Bool { [EINVAL, EOPNOTSUPP, ENOSYS, ESPIPE].contains(errno) }

    /// Of opening or syncing a folder: its file system cannot do that, and nothing more can be done for its names.
    package var rulesOutFolderSync: Bool { isUnsupported || errno == EBADF || errno == EISDIR }

    /// In words.
    package var description: String { errorName(errno) }
}

/// A folder that others are kept out of, until nobody holds this any more or the process ends, however it does.
package final class FolderClaim: Sendable {
    /// The folder, open; nil where there is nobody to keep out.
    private let descriptor: Int32?

    package init(descriptor: Int32? = nil) { self.descriptor = descriptor }

    deinit { if let descriptor { _ = close(descriptor) } }
}

/// Steps on files that block: for start, stop and control paths. Each either happens or throws its errno value.
package protocol Disk: Sendable {
    /// Names this run of the machine: after another one, what was not synced may be missing. Nil where it has no name.
    var boot: String? { get }
    /// What a folder holds, by name.
    func list(_ folder: String) throws(DiskError) -> [DiskEntry]
    /// The size of a file.
    func size(_ path: String) throws(DiskError) -> Int
    /// Seconds since a file has been written to.
    func idleSeconds(_ path: String) throws(DiskError) -> Int64
    /// Up to `count` bytes from `offset`; fewer only at the end.
    func read(_ path: String, from offset: Int, count: Int) throws(DiskError) -> [UInt8]
    /// Up to `bytes.byteCount` bytes from `offset`, into memory that is there. Answers how many; fewer only at the end.
    func read(_ path: String, from offset: Int, into bytes: inout MutableRawSpan) throws(DiskError) -> Int
    /// Makes an empty file, or empties an old one; on the disk after `syncFolder`.
    func create(_ path: String) throws(DiskError)
    /// Writes a new file, or over an old one, and puts its bytes on the disk; not yet its name.
    func write(_ path: String, _ bytes: [UInt8]) throws(DiskError)
    /// Writes at an offset of a file, made if it is not there, and puts the bytes on the disk: with `durable` by one
    /// O_DSYNC write, else by a write and an fdatasync. For finding out what that takes.
    func commit(_ path: String, _ bytes: [UInt8], at offset: Int, durable: Bool) throws(DiskError)
    /// Cuts a file, and puts that on the disk.
    func truncate(_ path: String, to size: Int) throws(DiskError)
    /// Gives a file another name, replacing what has it; on the disk after `syncFolder`.
    func rename(_ path: String, to newPath: String) throws(DiskError)
    /// Gives a file a second name; on the disk after `syncFolder`.
    func link(_ path: String, to newPath: String) throws(DiskError)
    /// Removes a file; on the disk after `syncFolder`.
    func remove(_ path: String) throws(DiskError)
    /// Makes a folder; one that is there is no error.
    func makeFolder(_ path: String) throws(DiskError)
    /// Keeps a folder for whoever holds the claim, as far as others ask. EWOULDBLOCK: one of them has it.
    func claim(_ folder: String) throws(DiskError) -> FolderClaim
    /// Bytes that may still be written in a folder, by somebody without privileges.
    func freeBytes(in folder: String) throws(DiskError) -> Int
    /// Puts the names of a folder on the disk.
    func syncFolder(_ path: String) throws(DiskError)
}
