import Glibc
import Reactor

/// A disk that forgets: what was written and not synced may be lost or torn when the machine stops, and so may names
/// that a folder's sync has not covered. Belongs to a `SimulatedWorld`; outlives it when a test goes on after a crash.
///
/// Unchecked: a simulation runs on one thread.
///
/// A file has what a reader sees (`current`), what would be found after a power cut (`durable`), and the writes in
/// between, in order. A failed sync drops those for good, as kernels do: they stay visible and never become durable.
package final class SimulatedDisk: Disk, @unchecked Sendable {
    /// Failures to come, and how slow the disk is. Tests change it as they go.
    package struct Faults: Sendable {
        /// The next so many syncs fail with EIO.
        package var failingSyncs = 0
        /// The next so many syncs of folders fail with EIO.
        package var failingFolderSyncs = 0
        /// Files that may still be removed before EIO: what stays is what a node leaves that is killed there. Nil: no limit.
        package var removals: Int?
        /// Bytes that may still be written before ENOSPC; nil: no limit.
        package var bytesFree: Int?
        /// Whether large transfers are cut short at random.
        package var cutsTransfers = true
        /// How long a write through the ring takes.
        package var writeMillis = 0
        /// How long a sync takes.
        package var syncMillis = 0

        /// A good disk.
        package init() {}
    }

    /// A write, cut or growth that no sync has covered.
    fileprivate enum Change {
        case write(Int, [UInt8])
        case cut(Int)
    }

    fileprivate final class Content {
        var current: [UInt8] = []
        var durable: [UInt8] = []
        var pending: [Change] = []
        var reservedEnd = 0
        var openCount = 0

        var occupiedBytes: Int { max(current.count, reservedEnd) }
    }

    /// What happened to the names since the last sync of their folder.
    private enum NameChange {
        case make(String, Content)
        case rename(String, String)
        case remove(String)

        var path: String {
            switch self {
            case .make(let path, _), .rename(let path, _), .remove(let path): path
            }
        }
    }

    /// What goes wrong.
    package var faults = Faults()
    package var missingFeatures: Set<FileFeature> = []
    private var names: [String: Content] = [:]
    private var durableNames: [String: Content] = [:]
    private var nameChanges: [NameChange] = []
    private var folders: Set<String> = []
    private var crashes = 0
    /// A new one after each power cut.
    package var boot: String? { "boot-\(crashes)" }
    /// Syncs that succeeded.
    package private(set) var syncs = 0
    /// Bytes that blocking reads have returned.
    package private(set) var bytesRead = 0

    /// An empty disk.
    package init() {}

    // MARK: steps that block

    /// What a folder holds.
    package func list(_ folder: String) throws(DiskError) -> [DiskEntry] {
        let prefix = folder + "/"
        let files = names.filter { $0.key.hasPrefix(prefix) && !$0.key.dropFirst(prefix.count).contains("/") }
        guard !files.isEmpty || folders.contains(folder) else { throw DiskError(errno: ENOENT) }
        return files.map {
            DiskEntry(
                name: String($0.key.dropFirst(prefix.count)), size: $0.value.current.count, isFolder: false)
        }.sorted { $0.name < $1.name }
    }

    /// The size of a file.
    package func size(_ path: String) throws(DiskError) -> Int { try content(path).current.count }

    /// No time passes here.
    package func idleSeconds(_ path: String) throws(DiskError) -> Int64 {
        _ = try content(path)
        return 0
    }

    /// Bytes of a file.
    package func read(_ path: String, from offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        let bytes = Array(try content(path).current.dropFirst(offset).prefix(count))
        bytesRead += bytes.count
        return bytes
    }

    /// Bytes of a file, into memory that is there.
    package func read(_ path: String, from offset: Int, into bytes: inout MutableRawSpan) throws(DiskError)
        -> Int
    {
        let found = try read(path, from: offset, count: bytes.byteCount)
        // Unsafe: no more bytes than the span has.
        unsafe bytes.withUnsafeMutableBytes { unsafe $0.copyBytes(from: found) }
        return found.count
    }

    /// Makes an empty file, or empties one.
    package func create(_ path: String) throws(DiskError) { _ = open(path, emptied: true) }

    /// Writes a file whole and syncs it.
    package func write(_ path: String, _ bytes: [UInt8]) throws(DiskError) {
        let content = open(path, emptied: true)
        let written = write(bytes, at: 0, to: content)
        guard written == bytes.count else { throw DiskError(errno: ENOSPC) }
        try sync(content)
    }

    /// Writes at an offset and makes that durable.
    package func commit(
        _ path: String, _ bytes: [UInt8], at offset: Int, durable: Bool
    ) throws(DiskError) {
        let content = open(path, emptied: false)
        guard write(bytes, at: offset, to: content) == bytes.count else { throw DiskError(errno: ENOSPC) }
        if durable { try syncLast(content) } else { try sync(content) }
    }

    /// Cuts a file and syncs it.
    package func truncate(_ path: String, to size: Int) throws(DiskError) {
        try require(.truncation)
        let content = try content(path)
        cut(content, to: size)
        try sync(content)
    }

    /// Renames.
    package func rename(_ path: String, to newPath: String) throws(DiskError) {
        if try content(path).openCount > 0 { try require(.renamingOpenFiles, else: EBUSY) }
        if names[newPath]?.openCount ?? 0 > 0, missingFeatures.contains(.replacingOpenFiles) {
            try remove(newPath)
            throw DiskError(errno: EACCES)
        }
        names[newPath] = try content(path)
        names[path] = nil
        nameChanges.append(.rename(path, newPath))
    }

    /// Gives a file a second name.
    package func link(_ path: String, to newPath: String) throws(DiskError) {
        try require(.hardLinks, else: EPERM)
        guard names[newPath] == nil else { throw DiskError(errno: EEXIST) }
        let content = try content(path)
        names[newPath] = content
        nameChanges.append(.make(newPath, content))
    }

    /// Removes.
    package func remove(_ path: String) throws(DiskError) {
        _ = try content(path)
        if let left = faults.removals {
            guard left > 0 else { throw DiskError(errno: EIO) }
            faults.removals = left - 1
        }
        names[path] = nil
        nameChanges.append(.remove(path))
    }

    /// Makes a folder; folders are never lost.
    package func makeFolder(_ path: String) throws(DiskError) { folders.insert(path) }

    /// Nobody else is there.
    package func claim(_ folder: String) throws(DiskError) -> FolderClaim {
        try require(.locks, else: ENOLCK)
        return FolderClaim()
    }

    /// What the faults leave.
    package func freeBytes(in folder: String) throws(DiskError) -> Int {
        try require(.freeSpace)
        return faults.bytesFree ?? .max
    }

    /// Makes the names of a folder durable.
    package func syncFolder(_ path: String) throws(DiskError) {
        if faults.failingSyncs > 0 {
            faults.failingSyncs -= 1
            throw DiskError(errno: EIO)
        }
        if faults.failingFolderSyncs > 0 {
            faults.failingFolderSyncs -= 1
            throw DiskError(errno: EIO)
        }
        var others: [NameChange] = []
        for change in nameChanges {
            if change.path.hasPrefix(path + "/") { keep(change) } else { others.append(change) }
        }
        nameChanges = others
    }

    // MARK: a power cut

    /// The machine stops: of what was not synced, a prefix stays, its last write torn, perhaps with zeros where the
    /// file had already grown; or any of its pages, in whatever order the disk took them.
    package func crash(_ random: inout SimulatedRandom) {
        crashes += 1
        let kept = random.below(nameChanges.count + 1)
        for change in nameChanges.prefix(kept) { keep(change) }
        nameChanges = []
        names = durableNames
        for path in names.keys.sorted() {
            guard let content = names[path] else { continue }
            tear(content, &random)
            content.openCount = 0
        }
    }

    private func tear(_ content: Content, _ random: inout SimulatedRandom) {
        if !content.pending.isEmpty, random.once(in: 2) { return scatter(content, &random) }
        let kept = random.below(content.pending.count + 1)
        for change in content.pending.prefix(kept) { Self.apply(change, to: &content.durable) }
        if kept < content.pending.count, case .write(let offset, let bytes) = content.pending[kept] {
            let part = random.below(bytes.count + 1)
            Self.apply(.write(offset, Array(bytes.prefix(part))), to: &content.durable)
            // Only a write that would have made the file longer can leave zeros: behind it lies what was durable.
            let growth = offset + bytes.count - content.durable.count
            if growth > 0, random.once(in: 3) {
                content.durable += [UInt8](repeating: 0, count: random.below(growth + 1))
            }
        }
        content.pending = []
        content.current = content.durable
    }

    /// Of what the file holds now each page has reached the disk or not, whatever the order of the writes.
    private func scatter(_ content: Content, _ random: inout SimulatedRandom) {
        let page = 64
        for start in stride(from: 0, to: content.current.count, by: page) where random.once(in: 2) {
            let end = min(start + page, content.current.count)
            Self.apply(.write(start, Array(content.current[start..<end])), to: &content.durable)
        }
        content.pending = []
        content.current = content.durable
    }

    private func keep(_ change: NameChange) {
        switch change {
        case .make(let path, let content): durableNames[path] = content
        case .rename(let old, let new):
            durableNames[new] = durableNames[old] ?? durableNames[new]
            durableNames[old] = nil
        case .remove(let path): durableNames[path] = nil
        }
    }

    // MARK: for the ring

    /// A file that a ring has open; it survives its name.
    struct Handle {
        fileprivate let content: Content
        /// It is a folder, opened for the sync of its names.
        fileprivate var folder: String?
    }

    func open(_ path: String, _ mode: FileMode) -> Result<Handle, DiskError> {
        let isThere = names[path] != nil
        if mode == .read, folders.contains(path) {
            if missingFeatures.contains(.openingFolders) { return .failure(DiskError(errno: EISDIR)) }
            return .success(Handle(content: Content(), folder: path))
        }
        switch mode {
        case .read where !isThere: return .failure(DiskError(errno: ENOENT))
        case .create where isThere: return .failure(DiskError(errno: EEXIST))
        case .write where names[path]?.openCount ?? 0 > 0 && missingFeatures.contains(.secondWriter):
            return .failure(DiskError(errno: EBUSY))
        default:
            let content = open(path, emptied: mode == .replace)
            content.openCount += 1
            return .success(Handle(content: content))
        }
    }

    func close(_ file: Handle) { file.content.openCount -= 1 }

    /// Writes what there is room for. How many bytes that was, or a negative errno.
    func write(_ bytes: [UInt8], at offset: Int, to file: Handle) -> Int {
        if offset != file.content.current.count, missingFeatures.contains(.randomWrites) {
            return Int(-ESPIPE)
        }
        let count = write(bytes, at: offset, to: file.content)
        return count == 0 && !bytes.isEmpty ? Int(-ENOSPC) : count
    }

    func read(_ file: Handle, from offset: Int, count: Int) -> [UInt8] {
        Array(file.content.current.dropFirst(offset).prefix(count))
    }

    /// Makes the file reach to `end`. 0, or -ENOSPC and then it is what it was.
    func allocate(_ file: Handle, upTo end: Int) -> Int32 {
        guard missingFeatures.isDisjoint(with: [.preallocation, .randomWrites]) else { return -EOPNOTSUPP }
        let growth = end - file.content.current.count
        guard growth > 0 else { return 0 }
        if let free = faults.bytesFree, free < growth { return -ENOSPC }
        _ = write([UInt8](repeating: 0, count: growth), at: file.content.current.count, to: file.content)
        return 0
    }

    /// Sets space aside without making the file longer. 0 or -ENOSPC.
    func reserve(_ file: Handle, upTo end: Int) -> Int32 {
        let growth = end - file.content.occupiedBytes
        guard growth > 0, !missingFeatures.contains(.preallocation) else { return 0 }
        if let free = faults.bytesFree, free < growth { return -ENOSPC }
        faults.bytesFree? -= growth
        file.content.reservedEnd = end
        return 0
    }

    func cut(_ file: Handle, to length: Int) { cut(file.content, to: length) }

    /// 0 or a negative errno.
    func sync(_ file: Handle) -> Int32 {
        do throws(DiskError) {
            if file.folder != nil { try require(.syncingFolders, else: EBADF) }
            if let folder = file.folder { try syncFolder(folder) } else { try sync(file.content) }
            return 0
        } catch {
            return -error.errno
        }
    }

    /// What an O_DSYNC write does behind its bytes: makes the last write durable, and nothing else.
    func syncLast(_ file: Handle) -> Int32 {
        do throws(DiskError) {
            try syncLast(file.content)
            return 0
        } catch {
            return -error.errno
        }
    }

    // MARK: inside

    private func require(_ feature: FileFeature, else errno: Int32 = EOPNOTSUPP) throws(DiskError) {
        if missingFeatures.contains(feature) { throw DiskError(errno: errno) }
    }

    private func content(_ path: String) throws(DiskError) -> Content {
        guard let content = names[path] else { throw DiskError(errno: ENOENT) }
        return content
    }

    private func open(_ path: String, emptied: Bool) -> Content {
        if let content = names[path] {
            if emptied { cut(content, to: 0) }
            return content
        }
        let content = Content()
        names[path] = content
        nameChanges.append(.make(path, content))
        return content
    }

    private func write(_ bytes: [UInt8], at offset: Int, to content: Content) -> Int {
        // Writing over what is there needs no room.
        let over = max(0, min(bytes.count, content.occupiedBytes - offset))
        var count = bytes.count
        if let free = faults.bytesFree {
            count = min(count, over + max(0, free))
            faults.bytesFree = free - max(0, count - over)
        }
        let change = Change.write(offset, Array(bytes.prefix(count)))
        if count > 0 {
            Self.apply(change, to: &content.current)
            content.pending.append(change)
        }
        return count
    }

    private func cut(_ content: Content, to size: Int) {
        if let free = faults.bytesFree { faults.bytesFree = free + max(0, content.occupiedBytes - size) }
        content.reservedEnd = 0
        Self.apply(.cut(size), to: &content.current)
        content.pending.append(.cut(size))
    }

    private func sync(_ content: Content) throws(DiskError) {
        let pending = content.pending
        content.pending = []
        if faults.failingSyncs > 0 {
            faults.failingSyncs -= 1
            throw DiskError(errno: EIO)
        }
        for change in pending { Self.apply(change, to: &content.durable) }
        syncs += 1
    }

    private func syncLast(_ content: Content) throws(DiskError) {
        guard let last = content.pending.popLast() else { return }
        if faults.failingSyncs > 0 {
            faults.failingSyncs -= 1
            throw DiskError(errno: EIO)
        }
        Self.apply(last, to: &content.durable)
        syncs += 1
    }

    private static func apply(_ change: Change, to bytes: inout [UInt8]) {
        switch change {
        case .write(let offset, let new):
            let end = offset + new.count
            if bytes.count < end { bytes += [UInt8](repeating: 0, count: end - bytes.count) }
            bytes.replaceSubrange(offset..<end, with: new)
        case .cut(let size):
            if size < bytes.count {
                bytes.removeLast(bytes.count - size)
            } else {
                bytes += [UInt8](repeating: 0, count: size - bytes.count)
            }
        }
    }
}
