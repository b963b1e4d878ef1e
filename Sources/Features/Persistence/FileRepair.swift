import Glibc
import Configuration
import Reactor
import Wire

/// A file that is being written anew beside a damaged one. It takes the place of that when it is whole; the damaged one stays
/// beside it, untouched, under a name of its own.
struct FileRepair {
    private let path: String
    private let descriptor: Int32

    /// Has `write` write the file anew. Answers the name that the file as it was has now.
    static func run(
        _ path: String, _ write: (FileRepair) throws(DiskError) -> Void
    ) throws(CheckFailure) -> String {
        let disk = SystemDisk()
        let backup = backupName(beside: path)
        let temporary = "\(path).fixing-\(getpid())"
        do throws(DiskError) {
            try make(temporary, insteadOf: path, write)
            // Without hard links there is no file of that name for a moment.
            if unsafe link(path, backup) != 0 { try disk.rename(path, to: backup) }
            try disk.rename(temporary, to: path)
            try disk.syncFolder(parentFolder(of: path))
            return backup
        } catch {
            // It may not have come to that file.
            try? disk.remove(temporary)
            throw CheckFailure(text: "\(path): it could not be repaired: \(error)")
        }
    }

    private static func make(
        _ temporary: String, insteadOf path: String, _ write: (FileRepair) throws(DiskError) -> Void
    ) throws(DiskError) {
        let descriptor = unsafe open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw DiskError(errno: errno) }
        defer { _ = close(descriptor) }
        let repair = FileRepair(path: path, descriptor: descriptor)
        try repair.takeOwner()
        try write(repair)
        guard fsync(descriptor) == 0 else { throw DiskError(errno: errno) }
    }

    static func hasOtherNames(_ path: String) -> Bool {
        var facts = Glibc.stat()
        return unsafe stat(path, &facts) == 0 && facts.st_nlink > 1
    }

    /// A name for a backup of `path` that nothing has.
    private static func backupName(beside path: String) -> String {
        var name = "\(path).backup"
        var number = 1
        while (try? SystemDisk().size(name)) != nil {
            number += 1
            name = "\(path).backup-\(number)"
        }
        return name
    }

    /// Whoever could read the file can read the new one, and nobody else.
    private func takeOwner() throws(DiskError) {
        var (old, new) = (Glibc.stat(), Glibc.stat())
        // A file system without owners or modes shows the same for all files, and refuses to set them.
        guard unsafe stat(path, &old) == 0, unsafe fstat(descriptor, &new) == 0,
            (old.st_uid, old.st_gid) == (new.st_uid, new.st_gid)
                || fchown(descriptor, old.st_uid, old.st_gid) == 0,
            old.st_mode == new.st_mode || fchmod(descriptor, old.st_mode & 0o7777) == 0
        else { throw DiskError(errno: errno) }
    }

    /// Takes over a part of the damaged file, piece by piece; `see` is shown each.
    func copy(_ part: Range<Int>, _ see: (RawSpan) -> Void = { _ in }) throws(DiskError) {
        var offset = part.lowerBound
        while offset < part.upperBound {
            let bytes = try SystemDisk().read(
                path, from: offset, count: min(1 << 20, part.upperBound - offset))
            if bytes.isEmpty { throw DiskError(errno: EIO) }
            see(bytes.span.raw)
            try append(bytes)
            offset += bytes.count
        }
    }

    /// Appends bytes.
    func append(_ bytes: [UInt8]) throws(DiskError) {
        var written = 0
        while written < bytes.count {
            // Unsafe: write reads the rest of the array during the call only.
            let count = unsafe bytes.withUnsafeBytes { memory in
                unsafe Glibc.write(
                    descriptor, memory.baseAddress.map { unsafe $0 + written }, memory.count - written)
            }
            if count < 0, errno != EINTR { throw DiskError(errno: errno) }
            written += max(0, count)
        }
    }
}
