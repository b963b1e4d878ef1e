import Bounds
import Configuration
import Durability
import Glibc
import Logging
import Reactor
import Synchronization

/// The AOF's directory and its manifest. Shared by all cores. Its methods block on the disk and are rarely called: the disk thread
/// calls them for a rewrite, and the first core when the AOF starts.
///
/// Each start and each rewrite creates a new incremental file. Directories of earlier versions have one per core (together a
/// *generation*); they are still read, but no longer written.
///
/// The manifest on disk must never list a missing file, or the next start is refused. So a file is created before the manifest lists
/// it, the manifest is replaced by an atomic rename, and one fsync of the directory makes all the names durable.
package final class AOFFolder: Sendable {
    /// `appenddirname`
    private let name: String
    private let place: Mutex<String>
    package let names: LogNames
    package let disk: any Disk
    /// The current manifest. Locked only to copy it, so that cores can read it while another thread is writing the next one.
    private let shared: Mutex<LogManifest>
    /// Serializes manifest changes: held from reading the manifest until its successor is current, including the fsyncs.
    private let changing = Mutex<Void>(())
    /// The manifest that stays on disk while a new AOF waits for its first base file (empty if there is none). Until that base file
    /// is complete, the new AOF's files are *provisional*: only the manifest in memory lists them, and a restart does not load them.
    private let replacing = Mutex<LogManifest?>(nil)

    /// The highest sequence number given to an incremental file. A number is never reused, even if the manifest no longer lists it: a
    /// delayed core may still write to the old file of that name.
    private let lastNumber = Atomic<Int64>(0)

    /// A manifest change failed and could not be rolled back. The manifest on disk may differ from the current one, so a restart
    /// could miss acknowledged writes.
    package let isLost = Atomic<Bool>(false)

    /// The directory that this process has locked (`claim`).
    private let claimed = Mutex<(path: String, claim: FolderClaim)?>(nil)

    /// With more generations of incremental files than this, an automatic rewrite replaces them with one.
    package static var generationsMax: Int { Bound.fixed(64, .promised) }

    /// Does not create the directory, which need not exist yet.
    package init(name: String, names: LogNames, disk: any Disk, manifest: LogManifest = LogManifest()) {
        self.name = name
        place = Mutex("\(workingFolder())/\(name)")
        self.names = names
        self.disk = disk
        shared = Mutex(manifest)
    }

    /// Locks the directory until this process exits or starts its AOF in another directory. If two nodes wrote the same files,
    /// neither could restart from them.
    /// - Throws: EBUSY while another process holds the lock.
    package func claim() throws(DiskError) {
        let path = path
        let failure: DiskError? = claimed.withLock { claimed in
            if claimed?.path == path { return nil }
            do throws(DiskError) {
                claimed = (path, try disk.claim(path))
            } catch  where error.errno == EWOULDBLOCK {
                return DiskError(errno: EBUSY)
            } catch {
                // The directory does not exist yet, or its file system has no locks. Later file operations report any other problem.
                claimed = nil
            }
            return nil
        }
        if let failure { throw failure }
    }

    /// The error text for a failed operation in the directory. If another process holds the lock, the text says what to do.
    package func reason(for error: DiskError) -> String {
        guard error.errno == EBUSY else { return "\(error)" }
        return "another process has \(path): stop it, or give this node a dir or appenddirname of its own"
    }

    /// The directory's absolute path. It changes only while the AOF is off (`takeFromDisk`).
    package var path: String { place.withLock { $0 } }

    /// The current manifest, from memory.
    package var manifest: LogManifest { shared.withLock { $0 } }

    /// A file's path.
    package func path(of name: String) -> String { "\(path)/\(name)" }

    /// Makes `manifest` the current one in memory. Writes nothing to disk.
    package func take(_ manifest: LogManifest) { shared.withLock { $0 = manifest } }

    /// An incremental file that has been created.
    package struct Increment: Sendable {
        package let path: String
        package let sequence: Int64
        package let hasChecksums: Bool
    }

    /// Creates the next incremental file and adds it to the manifest.
    /// - Parameter isProvisional: the file starts a new AOF, so the manifest is not written to disk until the first base file is
    ///   complete.
    package func beginIncrement(hasChecksums: Bool, isProvisional: Bool = false) throws(DiskError)
        -> Increment
    {
        try change { manifest throws(DiskError) in
            if isProvisional { replacing.withLock { [manifest] in $0 = manifest } }
            return try make(&manifest, hasChecksums: hasChecksums)
        }
    }

    /// Runs one manifest change at a time. The manifest that `steps` produces becomes current only if `steps` does not throw.
    private func change<Value>(
        _ steps: (inout LogManifest) throws(DiskError) -> Value
    ) throws(DiskError) -> Value {
        let outcome: Result<Value, DiskError> = changing.withLock { _ in
            var manifest = manifest
            do throws(DiskError) {
                let value = try steps(&manifest)
                take(manifest)
                return .success(value)
            } catch {
                return .failure(error)
            }
        }
        return try outcome.get()
    }

    private func make(_ manifest: inout LogManifest, hasChecksums: Bool) throws(DiskError) -> Increment {
        try disk.makeFolder(path)
        try claim()
        let onDisk = replacing.withLock { $0 }
        let isProvisional = onDisk != nil
        // With no manifest on disk, create an empty temporary manifest before any provisional file. After a crash it tells
        // `undoBeginning` to remove those files; without it, the start would be refused for a lost manifest. If a manifest exists, no
        // marker is needed, because it does not list them.
        if onDisk?.files.isEmpty == true {
            try disk.create(path(of: names.temporaryManifest))
            try disk.syncFolder(path)
        }
        var new = manifest
        let sequence = max(manifest.lastSequence, lastNumber.load(ordering: .relaxed)) + 1
        let name = names.increment(sequence)
        try setAside(name)
        try disk.create(path(of: name))
        lastNumber.store(sequence, ordering: .relaxed)
        // Recovery requires checksums in every file whose manifest entry has a `core`.
        new.increments.append(
            LogManifest.File(
                name: name, sequence: sequence, kind: .increment, core: hasChecksums ? 0 : nil,
                cores: hasChecksums ? 1 : nil, boot: disk.boot))
        if !isProvisional { try store(new, insteadOf: manifest) }
        manifest = new
        return Increment(path: path(of: name), sequence: sequence, hasChecksums: hasChecksums)
    }

    /// Replaces the manifest on disk atomically and durably. If the directory's fsync fails, rolls back to `old`.
    private func store(_ manifest: LogManifest, insteadOf old: LogManifest) throws(DiskError) {
        do throws(DiskError) {
            try replace(by: manifest)
        } catch {
            // On an SMB share a rename that fails can have removed its target.
            if !old.files.isEmpty, isMissing(names.manifest), !isMissing(names.temporaryManifest) {
                putBack(old)
            }
            throw error
        }
        do throws(DiskError) {
            try disk.syncFolder(path)
        } catch {
            // The rename has happened, so a restart would use the new manifest while this node keeps using the old one.
            putBack(old)
            throw error
        }
    }

    private func replace(by manifest: LogManifest) throws(DiskError) {
        try disk.write(path(of: names.temporaryManifest), manifest.bytes)
        try disk.rename(path(of: names.temporaryManifest), to: path(of: names.manifest))
    }

    /// Rolls the manifest on disk back to `old`, or sets `isLost`. An `old` without files means that there was no manifest.
    private func putBack(_ old: LogManifest) {
        do throws(DiskError) {
            if old.files.isEmpty {
                try disk.rename(path(of: names.manifest), to: path(of: names.temporaryManifest))
            } else {
                try replace(by: old)
            }
            try disk.syncFolder(path)
        } catch {
            isLost.store(true, ordering: .relaxed)
        }
    }

    /// The name and sequence number of the next base file.
    package func nextBase(isSnapshot: Bool) -> (name: String, sequence: Int64) {
        let sequence = (manifest.base?.sequence ?? 0) + 1
        return (names.base(sequence, isSnapshot: isSnapshot), sequence)
    }

    /// Writes a manifest in which a new base file replaces the old one and the incremental files before `firstSequence`. The base
    /// file must be complete and have its final name. Returns the replaced files, which can now be removed.
    package func replaceBase(_ name: String, _ sequence: Int64, before firstSequence: Int64) throws(DiskError)
        -> [LogManifest.File]
    {
        try change { manifest throws(DiskError) in
            var new = manifest
            let replaced =
                [manifest.base].compactMap { $0 } + manifest.history
                + manifest.increments.filter { $0.sequence < firstSequence }
            new.base = LogManifest.File(name: name, sequence: sequence, kind: .base)
            new.history = []
            new.increments.removeAll { $0.sequence < firstSequence }
            try store(new, insteadOf: replacing.withLock { $0 } ?? manifest)
            manifest = new
            replacing.withLock { $0 = nil }
            return replaced
        }
    }

    /// Prepares to switch the AOF on: locks the directory under the current `dir`, and reads the manifest of any earlier AOF there,
    /// which the new AOF will replace. Throws if that manifest is unreadable, or if there are AOF files without a manifest, so that
    /// files which could still be repaired are not overwritten.
    package func takeFromDisk() throws(DiskError) {
        place.withLock { $0 = "\(workingFolder())/\(name)" }
        try disk.makeFolder(path)
        try claim()
        let bytes: [UInt8]
        do throws(DiskError) {
            bytes = try disk.read(path(of: names.manifest), from: 0, count: 16 << 20)
        } catch {
            guard error == .notFound else { throw error }
            guard try !hasOrphans() else { throw DiskError(errno: ENOTEMPTY) }
            return take(LogManifest())
        }
        guard let manifest = try? LogManifest(parsing: bytes) else { throw DiskError(errno: 22) }
        take(manifest)
    }

    /// Whether the directory, which has no manifest, holds AOF data. Files beside a temporary manifest are not counted: they are
    /// taken for an unfinished initial AOF (`undoBeginning`).
    private func hasOrphans() throws(DiskError) -> Bool {
        let entries = try disk.list(path)
        return entries.contains { names.holdsData($0.name) && $0.size > 0 }
            && !entries.contains { $0.name == names.temporaryManifest }
    }

    /// Cleans up after the first rewrite of a new AOF has failed: returns to the manifest on disk, and removes the base and
    /// incremental files that it does not list. An earlier AOF that it lists stays. `replacing` stays set, so an incremental file
    /// that is created before the next attempt is provisional too.
    package func dropProvisional(_ logger: Logger) {
        guard let old = replacing.withLock({ $0 }), !isLost.load(ordering: .relaxed) else { return }
        take(old)
        // Empty the temporary manifest first, and remove it last. After a crash in between, `undoBeginning` would install a complete
        // one although its files may be gone. An empty one makes it remove the remaining files.
        let temporary = path(of: names.temporaryManifest)
        do throws(DiskError) {
            try disk.create(temporary)
        } catch {
            logger.warning("append-only file: \(temporary) could not be emptied: \(error)")
        }
        removeUnlisted(logger)
        remove([names.temporaryManifest], logger)
    }

    // MARK: Removing

    /// Removes files that the manifest no longer lists, and returns the names of those removed. A failure only wastes disk space, so
    /// it is logged as a warning.
    @discardableResult
    package func remove(_ files: [String], _ logger: Logger) -> [String] {
        var removed: [String] = []
        for file in files {
            do throws(DiskError) {
                try disk.remove(path(of: file))
                removed.append(file)
            } catch  where error == .notFound {
                continue
            } catch {
                logger.warning("append-only file: \(path(of: file)) could not be removed: \(error)")
            }
        }
        return removed
    }

    /// Removes the base and incremental files that the manifest does not list, such as those of an interrupted rewrite or those that
    /// a rewrite has replaced. At startup, call it only after the data has loaded. Returns the names of the removed files.
    @discardableResult
    package func removeUnlisted(_ logger: Logger) -> [String] {
        do throws(DiskError) {
            let known = Set(manifest.files.map(\.name))
            return remove(
                try disk.list(path).map(\.name).filter { names.isNumbered($0) && !known.contains($0) }, logger
            )
        } catch {
            // A missing directory has nothing to remove.
            if error != .notFound {
                logger.warning("append-only file: \(path) could not be listed: \(error)")
            }
            return []
        }
    }

    /// Removes the history files: those that a rewrite by redis-server has replaced, but that its manifest still lists. Call it only
    /// after the data has loaded. The next manifest omits them. Returns the names of the removed files.
    package func removeHistory(_ logger: Logger) -> [String] {
        let replaced = shared.withLock { manifest in
            defer { manifest.history = [] }
            return manifest.history
        }
        return remove(replaced.map(\.name), logger)
    }

    /// The total size of the manifest's files, for statistics and automatic rewrites. A file whose size cannot be read counts as 0;
    /// the code that needs the file reports the error.
    package var bytes: Int { manifest.files.reduce(0) { $0 + bytes(of: $1) } }

    /// The size of the base file; 0 if there is none.
    package var baseBytes: Int { manifest.base.map(bytes) ?? 0 }

    private func bytes(of file: LogManifest.File) -> Int { (try? disk.size(path(of: file.name))) ?? 0 }
}
