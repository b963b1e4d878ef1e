import Glibc

/// The machine's disk, by system calls that block.
package struct SystemDisk: Disk, Sendable {
    /// The kernel's name for it.
    package var boot: String? {
        // Not by `read`, which goes by the size: that of a file in /proc is 0.
        smallFile("/proc/sys/kernel/random/boot_id").map { String($0.prefix { $0 != "\n" }) }
    }

    /// The machine's disk.
    package init() {}

    /// What a folder holds, by name.
    package func list(_ folder: String) throws(DiskError) -> [DiskEntry] {
        guard let stream = unsafe opendir(folder) else { throw .current }
        defer { unsafe closedir(stream) }
        var entries: [DiskEntry] = []
        while true {
            errno = 0
            guard let entry = unsafe readdir(stream) else {
                if errno != 0 { throw .current }
                break
            }
            let name = unsafe withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                unsafe String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            guard name != ".", name != ".." else { continue }
            var facts = stat()
            guard unsafe stat("\(folder)/\(name)", &facts) == 0 else {
                if errno == EIO || errno == ESTALE { throw .current }
                // One that has gone meanwhile is not there.
                continue
            }
            let isFolder = facts.st_mode & S_IFMT == S_IFDIR
            entries.append(DiskEntry(name: name, size: isFolder ? 0 : Int(facts.st_size), isFolder: isFolder))
        }
        return entries.sorted { $0.name < $1.name }
    }

    /// The size of a file.
    package func size(_ path: String) throws(DiskError) -> Int {
        var facts = stat()
        guard unsafe stat(path, &facts) == 0 else { throw .current }
        return Int(facts.st_size)
    }

    /// Seconds since a file has been written to, by the wall clock.
    package func idleSeconds(_ path: String) throws(DiskError) -> Int64 {
        var facts = stat()
        guard unsafe stat(path, &facts) == 0 else { throw .current }
        return SystemClock.wallNanos / 1_000_000_000 - Int64(facts.st_mtim.tv_sec)
    }

    /// Up to `count` bytes from `offset`.
    package func read(_ path: String, from offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        let file = try open(path, O_RDONLY)
        defer { _ = Glibc.close(file) }
        var failure: DiskError?
        // Not more memory than there are bytes.
        let most = min(count, max(0, (try size(path)) - offset))
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: max(1, most)) { memory, filled in
            while filled < most {
                let rest = unsafe UnsafeMutableRawBufferPointer(
                    rebasing: UnsafeMutableRawBufferPointer(memory)[filled...])
                let got = unsafe pread(file, rest.baseAddress, rest.count, off_t(offset + filled))
                if got > 0 { filled += got; continue }
                if got < 0, errno == EINTR { continue }
                if got < 0 { failure = .current }
                break
            }
        }
        if let failure { throw failure }
        return bytes
    }

    /// Up to `bytes.byteCount` bytes from `offset`, into memory that is there. Answers how many; fewer only at the end.
    package func read(_ path: String, from offset: Int, into bytes: inout MutableRawSpan) throws(DiskError)
        -> Int
    {
        let file = try open(path, O_RDONLY)
        defer { _ = Glibc.close(file) }
        var filled = 0
        while filled < bytes.byteCount {
            // Unsafe: the call writes at most the rest of the span.
            let got = unsafe bytes.withUnsafeMutableBytes { memory in
                unsafe pread(
                    file, memory.baseAddress.map { unsafe $0 + filled }, memory.count - filled,
                    off_t(offset + filled))
            }
            if got > 0 { filled += got; continue }
            if got < 0, errno == EINTR { continue }
            if got < 0 { throw .current }
            break
        }
        return filled
    }

    /// Makes an empty file.
    package func create(_ path: String) throws(DiskError) {
        _ = Glibc.close(try open(path, O_WRONLY | O_CREAT | O_TRUNC))
    }

    /// Writes a file whole and puts its bytes on the disk.
    package func write(_ path: String, _ bytes: [UInt8]) throws(DiskError) {
        let file = try open(path, O_WRONLY | O_CREAT | O_TRUNC)
        defer { _ = Glibc.close(file) }
        try writeAll(bytes, at: 0, to: file)
        guard fsync(file) == 0 else { throw .current }
    }

    /// Writes and commits at an offset.
    package func commit(
        _ path: String, _ bytes: [UInt8], at offset: Int, durable: Bool
    ) throws(DiskError) {
        let file = try open(path, O_WRONLY | O_CREAT | (durable ? O_DSYNC : 0))
        defer { _ = Glibc.close(file) }
        try writeAll(bytes, at: offset, to: file)
        guard durable || fdatasync(file) == 0 else { throw .current }
    }

    private func writeAll(_ bytes: [UInt8], at offset: Int, to file: Int32) throws(DiskError) {
        var written = 0
        while written < bytes.count {
            let got = unsafe bytes.withUnsafeBytes { memory in
                unsafe pwrite(
                    file, memory.baseAddress.map { unsafe $0 + written }, memory.count - written,
                    off_t(offset + written))
            }
            if got > 0 {
                written += got
            } else if got == 0 {
                throw DiskError(errno: EIO)
            } else if errno != EINTR {
                throw .current
            }
        }
    }

    /// Cuts a file and puts that on the disk.
    package func truncate(_ path: String, to size: Int) throws(DiskError) {
        let file = try open(path, O_WRONLY)
        defer { _ = Glibc.close(file) }
        guard ftruncate(file, off_t(size)) == 0, fsync(file) == 0 else { throw .current }
    }

    /// rename(2).
    package func rename(_ path: String, to newPath: String) throws(DiskError) {
        guard unsafe Glibc.rename(path, newPath) == 0 else { throw .current }
    }

    /// linkat(2). Of a symbolic link it is the file that gets the name.
    package func link(_ path: String, to newPath: String) throws(DiskError) {
        guard unsafe linkat(AT_FDCWD, path, AT_FDCWD, newPath, AT_SYMLINK_FOLLOW) == 0 else { throw .current }
    }

    /// unlink(2).
    package func remove(_ path: String) throws(DiskError) {
        guard unsafe unlink(path) == 0 else { throw .current }
    }

    /// mkdir(2) with Redis's mode, 0755.
    package func makeFolder(_ path: String) throws(DiskError) {
        guard unsafe mkdir(path, 0o755) != 0, errno != EEXIST else { return }
        throw .current
    }

    /// flock(2) on the folder itself, which stays open as long as the claim is held.
    package func claim(_ folder: String) throws(DiskError) -> FolderClaim {
        let descriptor = try open(folder, O_RDONLY | O_DIRECTORY)
        guard flock(descriptor, LOCK_EX | LOCK_NB) != 0 else { return FolderClaim(descriptor: descriptor) }
        let failure = DiskError.current
        _ = Glibc.close(descriptor)
        throw failure
    }

    /// statvfs(3).
    package func freeBytes(in folder: String) throws(DiskError) -> Int {
        var facts = statvfs()
        guard unsafe statvfs(folder, &facts) == 0 else { throw .current }
        // A FUSE file system that does not know its size reports zeros.
        guard facts.f_blocks > 0 else { throw DiskError(errno: ENOSYS) }
        return Int(clamping: facts.f_bavail.multipliedReportingOverflow(by: facts.f_frsize).partialValue)
    }

    /// fsync(2) of a folder.
    package func syncFolder(_ path: String) throws(DiskError) {
        do throws(DiskError) {
            let folder = try open(path, O_RDONLY | O_DIRECTORY)
            defer { _ = Glibc.close(folder) }
            guard fsync(folder) == 0 else { throw .current }
        } catch {
            guard error.rulesOutFolderSync else { throw error }
        }
    }

    private func open(_ path: String, _ flags: Int32) throws(DiskError) -> Int32 {
        let file = unsafe Glibc.open(path, flags | O_CLOEXEC, 0o644)
        guard file >= 0 else { throw .current }
        return file
    }
}

extension DiskError {
    /// What the last call of this thread said.
    static var current: DiskError { DiskError(errno: Glibc.errno) }
}
