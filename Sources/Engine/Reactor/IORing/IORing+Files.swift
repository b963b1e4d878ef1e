import CShims
import Glibc

// Files through the ring. A buffered write that may block (on ext4 all of them) and every sync, rename and removal are
// handed to a worker thread by the kernel: the loop goes on, and the completion comes back like any other. A close is
// not handed over unless we ask: the last one of a file that has lost its name gives back its pages and blocks, some
// hundred milliseconds for a file of gigabytes.
extension IORing {
    /// Opens a file.
    package mutating func openFile(_ path: String, _ mode: FileMode, isDirect: Bool) -> FileID {
        var operation = FileOperation()
        operation.openFlags = mode.flags | O_CLOEXEC | (isDirect ? directFlag : 0)
        return begin(operation, path: path)
    }

    /// Makes room.
    package mutating func allocate(_ file: FileID, upTo end: Int64) {
        begin(.allocate, file, end)
    }

    /// Sets space aside.
    package mutating func reserve(_ file: FileID, _ part: Range<Int64>) {
        var operation = unsafe FileOperation(kind: .reserve)
        (operation.file, operation.offset, operation.remaining) = (
            UInt32(files.open(file)), part.lowerBound, part.count
        )
        begin(operation)
    }

    /// Sets space aside in this call.
    package mutating func reserveNow(_ file: FileID, _ part: Range<Int64>) -> Int32 {
        let descriptor = files.files[files.open(file)].descriptor
        while coronet_fallocate(descriptor, Self.keepSize, part.lowerBound, Int64(part.count)) != 0 {
            if errno != EINTR { return Self.failure(errno, ofReservingUpTo: part.upperBound) }
        }
        return Self.failure(0, ofReservingUpTo: part.upperBound)
    }

    /// FALLOC_FL_KEEP_SIZE
    private static var keepSize: Int32 { 1 }

    /// Only a lack of space counts, since the write itself meets any other error. The kernel compares a reservation with the disk, but
    /// not with the process's limit for files.
    private static func failure(_ errno: Int32, ofReservingUpTo end: Int64) -> Int32 {
        if errno == ENOSPC || errno == EDQUOT || errno == EFBIG { return errno }
        var limit = rlimit()
        // Safe: the call fills one structure.
        return unsafe getrlimit(Int32(RLIMIT_FSIZE.rawValue), &limit) == 0 && end > limit.rlim_cur ? EFBIG : 0
    }

    /// Begins writeback.
    package mutating func beginWriteback(_ file: FileID, from offset: Int64, count: Int64) {
        hint(.writeback, file, offset, count)
    }

    /// Lets bytes leave the page cache.
    package mutating func uncache(_ file: FileID, from offset: Int64, count: Int64) {
        hint(.uncache, file, offset, count)
    }

    /// In pieces, since the kernel takes lengths of 32 bits here.
    private mutating func hint(
        _ kind: FileOperation.Kind, _ file: FileID, _ offset: Int64, _ count: Int64
    ) {
        var operation = unsafe FileOperation(kind: kind)
        operation.file = UInt32(files.open(file))
        operation.offset = offset
        while operation.offset < offset + count {
            operation.remaining = min(Int(offset + count - operation.offset), filePieceBytes)
            begin(operation)
            operation.offset += Int64(operation.remaining)
        }
    }

    /// Cuts a file.
    package mutating func cut(_ file: FileID, to length: Int64) {
        begin(.cut, file, length)
    }

    private mutating func begin(_ kind: FileOperation.Kind, _ file: FileID, _ length: Int64) {
        var operation = unsafe FileOperation(kind: kind)
        operation.file = UInt32(files.open(file))
        operation.offset = length
        begin(operation)
    }

    /// Writes all of `bytes`.
    package mutating func write(
        _ file: FileID, _ bytes: UnsafeRawBufferPointer, at offset: Int64, tag: UInt16, _ manner: WriteManner
    ) {
        var operation = unsafe FileOperation(
            kind: .write, isDurable: manner == .durable, isPassing: manner == .passing && files.canPass,
            tag: tag)
        operation.file = UInt32(files.open(file))
        operation.registered = unsafe mappedRegion(of: bytes)
        unsafe operation.memory = UnsafeMutableRawPointer(mutating: bytes.baseAddress)
        operation.remaining = bytes.count
        operation.offset = offset
        begin(operation)
    }

    /// Writes in this call.
    package mutating func writeNow(_ file: FileID, _ bytes: UnsafeRawBufferPointer, at offset: Int64) -> Int {
        let descriptor = files.files[files.open(file)].descriptor
        while true {
            let count = unsafe pwrite(descriptor, bytes.baseAddress, bytes.count, off_t(offset))
            if count >= 0 { return count }
            if errno != EINTR { return Int(-errno) }
        }
    }

    /// Writes in this call, in one piece.
    package mutating func writeNow(
        _ file: FileID, repeating piece: UnsafeRawBufferPointer, at offset: Int64, upTo end: Int64
    ) -> Int {
        let descriptor = files.files[files.open(file)].descriptor
        var vectors: [iovec] = unsafe []
        var rest = Int(end - offset)
        while unsafe rest > 0 && vectors.count < Int(UIO_MAXIOV) {
            let next = unsafe UnsafeRawBufferPointer(rebasing: piece.prefix(rest))
            unsafe vectors.append(Self.vector(next))
            rest -= next.count
        }
        while true {
            let count = unsafe pwritev(descriptor, vectors, Int32(vectors.count), off_t(offset))
            if count >= 0 { return count }
            if errno != EINTR { return Int(-errno) }
        }
    }

    private static func vector(_ bytes: UnsafeRawBufferPointer) -> iovec {
        unsafe iovec(iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress), iov_len: bytes.count)
    }

    /// Reads up to the end of the file or of `bytes`.
    package mutating func read(
        _ file: FileID, into bytes: UnsafeMutableRawBufferPointer, at offset: Int64, tag: UInt16
    ) {
        precondition(bytes.count <= Int(Int32.max), "a read is below 2 GiB: its length is an event's count")
        var operation = unsafe FileOperation(kind: .read, tag: tag)
        operation.file = UInt32(files.open(file))
        unsafe operation.memory = bytes.baseAddress
        operation.remaining = bytes.count
        operation.offset = offset
        begin(operation)
    }

    /// fsync or fdatasync.
    package mutating func sync(_ file: FileID, dataOnly: Bool, tag: UInt16) {
        var operation = unsafe FileOperation(kind: .sync, isDurable: dataOnly, tag: tag)
        operation.file = UInt32(files.open(file))
        begin(operation)
    }

    /// Closes when nothing is under way any more.
    package mutating func closeFile(_ file: FileID) {
        let slot = files.open(file)
        files.files[slot].isClosing = true
        closeFileIfIdle(UInt32(slot))
    }

    /// The file's descriptor.
    package mutating func share(_ file: FileID) -> SharedFile? {
        let slot = files.open(file)
        files.files[slot].isShared = true
        return SharedFile(number: files.files[slot].descriptor, isDirect: files.files[slot].isDirect)
    }

    /// Enters another ring's descriptor into the table.
    package mutating func borrow(_ shared: SharedFile) -> FileID {
        let file = files.insertFile()
        files.files[Int(file.slot)].descriptor = shared.number
        files.files[Int(file.slot)].isBorrowed = true
        files.files[Int(file.slot)].isDirect = shared.isDirect
        return file
    }

    /// Gives a file another name.
    package mutating func renameFile(_ path: String, to newPath: String) -> FileID {
        var operation = unsafe FileOperation(kind: .rename)
        unsafe operation.target = UnsafeMutableRawPointer(strdup(newPath))
        return begin(operation, path: path)
    }

    /// Removes a file.
    package mutating func removeFile(_ path: String) -> FileID {
        begin(unsafe FileOperation(kind: .remove), path: path)
    }

    /// Begins an operation on a name. The path stays until the completion; freed there.
    private mutating func begin(_ operation: FileOperation, path: String) -> FileID {
        let file = files.insertFile()
        var operation = operation
        operation.file = file.slot
        unsafe operation.memory = UnsafeMutableRawPointer(strdup(path))
        begin(operation)
        return file
    }

    /// Makes places for memory to write from. The first region is mapped now, to see whether it can be; each of the others with the first
    /// write from it, when its pages are there: all at once would take milliseconds.
    package mutating func registerFileBuffers(_ regions: [UnsafeRawBufferPointer]) -> Int32 {
        // Worker threads write from any memory alike.
        guard epoll == nil else { return 0 }
        var ring = unsafe queues.ring
        let result = unsafe io_uring_register_buffers_sparse(&ring, UInt32(regions.count))
        guard result >= 0 else { return -result }
        unsafe files.register(regions)
        let failure = unsafe regions.isEmpty ? 0 : map(region: 0)
        if failure != 0 { unregisterFileBuffers() }
        return failure
    }

    /// The region that holds these bytes, mapped; -1 if none does, or if the kernel refuses: then the write is an ordinary one.
    private mutating func mappedRegion(of bytes: UnsafeRawBufferPointer) -> Int32 {
        let region = unsafe files.region(of: bytes)
        guard region >= 0, !files.isMapped[Int(region)] else { return region }
        return map(region: Int(region)) == 0 ? region : -1
    }

    /// Has the kernel hold the pages of a region. 0, or an errno value.
    private mutating func map(region index: Int) -> Int32 {
        var vector = unsafe Self.vector(files.registered[index])
        var ring = unsafe queues.ring
        let result = unsafe io_uring_register_buffers_update_tag(&ring, UInt32(index), &vector, nil, 1)
        files.noteMapping(of: index, isRefused: result < 0)
        return result < 0 ? -result : 0
    }

    /// Writes come from ordinary memory again.
    package mutating func unregisterFileBuffers() {
        guard unsafe !files.registered.isEmpty else { return }
        var ring = unsafe queues.ring
        _ = unsafe io_uring_unregister_buffers(&ring)
        unsafe files.register([])
    }

    /// The machine's disk.
    package var disk: any Disk { SystemDisk() }

    private mutating func closeFileIfIdle(_ slot: UInt32) {
        guard files.files[Int(slot)].isClosing, files.files[Int(slot)].operations == 0 else { return }
        if files.files[Int(slot)].isBorrowed { return files.removeFile(slot) }
        var operation = unsafe FileOperation(kind: .close)
        operation.file = slot
        begin(operation)
    }

    private mutating func begin(_ operation: FileOperation) {
        submitFileOperation(files.insert(operation))
    }

    /// Queues an operation, or what is left of it.
    private mutating func submitFileOperation(_ slot: UInt32) {
        let operation = files.operations[Int(slot)]
        if operation.kind == .write, !operation.isAligned, files.files[Int(operation.file)].isDirect {
            files.leaveDirect(Int(operation.file))
        }
        let entry = unsafe nextSubmission()
        unsafe describe(operation, in: entry)
        if operation.kind == .write, operation.registered >= 0 { counters.fixedWrites &+= 1 }
        unsafe entry.pointee.user_data = Self.token(.file, slot: slot, generation: operation.generation)
    }

    /// Runs an operation in this call, and returns what its completion would say.
    private func performNow(_ operation: FileOperation) -> Int32 {
        var entry = io_uring_sqe()
        unsafe describe(operation, in: &entry)
        return unsafe Submission(&entry).performFileOperation()
    }

    private func describe(_ operation: FileOperation, in entry: UnsafeMutablePointer<io_uring_sqe>) {
        let descriptor = files.files[Int(operation.file)].descriptor
        let count = UInt32(min(operation.remaining, filePieceBytes))
        let offset = UInt64(bitPattern: operation.offset)
        let path = unsafe operation.hasPath ? operation.memory?.assumingMemoryBound(to: CChar.self) : nil
        switch operation.kind {
        case .open:
            unsafe io_uring_prep_openat(entry, AT_FDCWD, path, operation.openFlags, 0o644)
        case .read:
            unsafe io_uring_prep_read(entry, descriptor, operation.memory, count, offset)
        case .write where operation.registered >= 0:
            unsafe io_uring_prep_write_fixed(
                entry, descriptor, operation.memory, count, offset, operation.registered)
        case .write:
            unsafe io_uring_prep_write(entry, descriptor, operation.memory, count, offset)
        case .sync:
            unsafe io_uring_prep_fsync(entry, descriptor, operation.isDurable ? IORING_FSYNC_DATASYNC : 0)
        case .allocate:
            unsafe io_uring_prep_fallocate(entry, descriptor, 0, 0, numericCast(operation.offset))
        case .reserve:
            unsafe io_uring_prep_fallocate(
                entry, descriptor, Self.keepSize, numericCast(operation.offset),
                numericCast(operation.remaining))
        case .writeback:
            unsafe io_uring_prep_sync_file_range(
                entry, descriptor, UInt32(operation.remaining), offset, Int32(coronet_begin_writeback))
        case .uncache:
            unsafe io_uring_prep_fadvise(
                entry, descriptor, offset, numericCast(operation.remaining), POSIX_FADV_DONTNEED)
        case .cut:
            unsafe coronet_prep_ftruncate(entry, descriptor, operation.offset)
        case .close:
            unsafe io_uring_prep_close(entry, descriptor)
            unsafe entry.pointee.flags |= UInt8(coronet_submit_async)
        case .rename:
            let target = unsafe operation.target?.assumingMemoryBound(to: CChar.self)
            unsafe io_uring_prep_renameat(entry, AT_FDCWD, path, AT_FDCWD, target, 0)
        case .remove:
            unsafe io_uring_prep_unlinkat(entry, AT_FDCWD, path, 0)
        }
        if operation.kind == .write {
            if operation.isDurable { unsafe entry.pointee.rw_flags = Int32(coronet_write_dsync) }
            let isPassing = operation.isPassing && !files.files[Int(operation.file)].isDirect
            if isPassing { unsafe entry.pointee.rw_flags = Int32(coronet_write_dontcache) }
        }
    }

    /// A completion of a file operation: goes on with what was cut short, or reports.
    mutating func fileEnded(_ slot: UInt32, _ generation: UInt32, _ result: Int32, _ events: inout EventBatch)
    {
        guard files.holds(slot, generation) else {
            counters.staleCompletions &+= 1
            return
        }
        let operation = files.operations[Int(slot)]
        // Nothing here cancels one: the kernel could not start a worker, as at the limit on processes. Blocking the core is better
        // than not writing the data.
        let result = result == -ECANCELED ? performNow(operation) : result
        if result == -EINTR || result == -EAGAIN, operation.kind != .close {
            return submitFileOperation(slot)
        }
        if result == -EINVAL, operation.kind == .cut {
            // A kernel that does not cut files through the ring.
            return finish(files.remove(slot), performNow(operation), &events)
        }
        if operation.isPassing, result == -EOPNOTSUPP || result == -EINVAL {
            files.canPass = false
            files.operations[Int(slot)].isPassing = false
            return submitFileOperation(slot)
        }
        if operation.kind == .read || operation.kind == .write, result > 0, Int(result) < operation.remaining
        {
            counters.shortTransfers &+= 1
            advance(slot, by: Int(result))
            return submitFileOperation(slot)
        }
        finish(files.remove(slot), result, &events)
    }

    private mutating func advance(_ slot: UInt32, by count: Int) {
        unsafe files.operations[Int(slot)].memory = files.operations[Int(slot)].memory.map {
            unsafe $0 + count
        }
        files.operations[Int(slot)].remaining -= count
        files.operations[Int(slot)].done += count
        files.operations[Int(slot)].offset += Int64(count)
    }

    private mutating func finish(_ operation: FileOperation, _ result: Int32, _ events: inout EventBatch) {
        let slot = Int(operation.file)
        let file = FileID(slot: operation.file, generation: files.files[slot].generation)
        switch operation.kind {
        case .open:
            operation.freePaths()
            files.files[slot].isDirect = result >= 0 && operation.openFlags & directFlag != 0
            if result >= 0 { files.files[slot].descriptor = result } else { files.removeFile(operation.file) }
            events.append(Event(.fileOpened, file, tag: 0, outcome: min(result, 0)))
        case .read:
            let total = Int32(operation.done) + max(result, 0)
            events.append(Event(.fileRead, file, tag: operation.tag, outcome: result < 0 ? result : total))
        case .write:
            // No progress on a write of something is no success.
            let isStuck = result == 0 && operation.remaining > 0
            let outcome = isStuck ? -EIO : result < 0 ? result : Int32(clamping: operation.done + Int(result))
            events.append(Event(.fileWritten, file, tag: operation.tag, outcome: outcome))
        case .sync:
            events.append(Event(.fileSynced, file, tag: operation.tag, outcome: min(result, 0)))
        case .reserve:
            let failure = Self.failure(
                -result, ofReservingUpTo: operation.offset + Int64(operation.remaining))
            events.append(Event(.fileAllocated, file, tag: 0, outcome: -failure))
        case .allocate: events.append(Event(.fileAllocated, file, tag: 0, outcome: min(result, 0)))
        case .writeback, .uncache: break
        case .cut: events.append(Event(.fileCut, file, tag: 0, outcome: min(result, 0)))
        case .close:
            files.removeFile(operation.file)
            events.append(Event(.fileClosed, file, tag: 0, outcome: min(result, 0)))
            return
        case .rename, .remove:
            operation.freePaths()
            files.removeFile(operation.file)
            let kind: Event.Kind = operation.kind == .rename ? .fileRenamed : .fileRemoved
            events.append(Event(kind, file, tag: 0, outcome: min(result, 0)))
            return
        }
        if files.files[slot].isUsed { closeFileIfIdle(operation.file) }
    }
}

/// open(2)'s O_DIRECT.
let directFlag = Int32(coronet_open_direct)

extension FileMode {
    /// As open(2) takes it.
    var flags: Int32 {
        switch self {
        case .read: O_RDONLY
        case .write: O_WRONLY | O_CREAT
        case .replace: O_WRONLY | O_CREAT | O_TRUNC
        case .create: O_WRONLY | O_CREAT | O_EXCL
        }
    }
}
