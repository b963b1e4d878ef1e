import Configuration
import Durability
import Glibc
import Logging
import Reactor
import Synchronization

/// The folder of the append-only file and its manifest. Shared by all cores; its steps block, and are rare: the disk thread takes those of a
/// rewrite, the first core those with which a log starts.
///
/// Each start and each rewrite begins a new increment. Folders of earlier versions have one per core (a *generation*);
/// they are read, and no longer written.
///
/// The files are made, empty, before the manifest names them; the manifest is replaced as a whole, and one sync of the
/// folder puts all names on the disk. So at every moment the manifest on the disk names files that are there.
package final class LogFolder: Sendable {
    /// `appenddirname`
    private let name: String
    private let place: Mutex<String>
    package let names: LogNames
    package let disk: any Disk
    /// The manifest in force. Locked for a copy only: cores look at it while another changes it.
    private let shared: Mutex<LogManifest>
    /// Held from reading the manifest to putting the next one in force, syncs and all.
    private let changing = Mutex<Void>(())
    /// While a log begins, which counts only when its first base is whole: the manifest that is on the disk meanwhile.
    private let replacing = Mutex<LogManifest?>(nil)

    /// The last number that an increment has had. No other gets it again, also where the manifest has forgotten it: a core that was held
    /// up may still write to the first.
    private let lastNumber = Atomic<Int64>(0)

    /// The manifest on the disk is not the one in force, and cannot be made it: a restart would not find what is acknowledged.
    package let isLost = Atomic<Bool>(false)

    /// The folder from which this process keeps others out (`claim`).
    private let claimed = Mutex<(path: String, claim: FolderClaim)?>(nil)

    /// Generations beyond which a rewrite makes one of them.
    package static let generationsMax = 64

    /// The folder, whether it is there yet or not.
    package init(name: String, names: LogNames, disk: any Disk, manifest: LogManifest = LogManifest()) {
        self.name = name
        place = Mutex("\(workingFolder())/\(name)")
        self.names = names
        self.disk = disk
        shared = Mutex(manifest)
    }

    /// Keeps other nodes out until this process ends, or its log begins in another folder: from files that two have written neither
    /// could start again.
    /// - Throws: EBUSY while another process has the folder.
    package func claim() throws(DiskError) {
        let path = path
        let failure: DiskError? = claimed.withLock { claimed in
            if claimed?.path == path { return nil }
            do throws(DiskError) {
                claimed = (path, try disk.claim(path))
            } catch  where error.errno == EWOULDBLOCK {
                return DiskError(errno: EBUSY)
            } catch {
                // No folder yet, or a file system without locks: whoever goes on finds out what else is wrong with it.
                claimed = nil
            }
            return nil
        }
        if let failure { throw failure }
    }

    /// Why a step in it has failed, in words that say what to do if another node has the folder.
    package func reason(for error: DiskError) -> String {
        guard error.errno == EBUSY else { return "\(error)" }
        return "another process has \(path): stop it, or give this node a dir or appenddirname of its own"
    }

    /// The whole path. Another one only while the log is off (`takeFromDisk`).
    package var path: String { place.withLock { $0 } }

    /// The manifest in force.
    package var manifest: LogManifest { shared.withLock { $0 } }

    /// A file's path.
    package func path(of name: String) -> String { "\(path)/\(name)" }

    /// Goes by this manifest from now on.
    package func take(_ manifest: LogManifest) { shared.withLock { $0 = manifest } }

    /// An increment that has been created.
    package struct Increment: Sendable {
        package let path: String
        package let sequence: Int64
        package let hasChecksums: Bool
    }

    /// Creates the next increment and adds it to the manifest.
    /// - Parameter isProvisional: a log begins, and the manifest is written only with its first base.
    package func beginIncrement(hasChecksums: Bool, isProvisional: Bool = false) throws(DiskError)
        -> Increment
    {
        try change { manifest throws(DiskError) in
            if isProvisional { replacing.withLock { [manifest] in $0 = manifest } }
            return try make(&manifest, hasChecksums: hasChecksums)
        }
    }

    /// One change after the other. What `steps` makes of the manifest is in force if they have all succeeded.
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
        // Before the files that do not count yet, so that a start knows them (`undoBeginning`). Where there is a manifest, it
        // does not name them.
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
        // Recovery requires checksums of a file that names a core.
        new.increments.append(
            LogManifest.File(
                name: name, sequence: sequence, kind: .increment, core: hasChecksums ? 0 : nil,
                cores: hasChecksums ? 1 : nil, boot: disk.boot))
        if !isProvisional { try store(new, insteadOf: manifest) }
        manifest = new
        return Increment(path: path(of: name), sequence: sequence, hasChecksums: hasChecksums)
    }

    /// The manifest on the disk becomes `manifest`: whole or not at all.
    private func store(_ manifest: LogManifest, insteadOf old: LogManifest) throws(DiskError) {
        try replace(by: manifest)
        do throws(DiskError) {
            try disk.syncFolder(path)
        } catch {
            // It has its name, and a restart would go by it.
            putBack(old)
            throw error
        }
    }

    private func replace(by manifest: LogManifest) throws(DiskError) {
        try disk.write(path(of: names.temporaryManifest), manifest.bytes)
        try disk.rename(path(of: names.temporaryManifest), to: path(of: names.manifest))
    }

    /// The manifest on the disk is `old` again; one without files stands for none.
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

    /// The name that the next base will have.
    package func nextBase(isSnapshot: Bool) -> (name: String, sequence: Int64) {
        let sequence = (manifest.base?.sequence ?? 0) + 1
        return (names.base(sequence, isSnapshot: isSnapshot), sequence)
    }

    /// A new base is whole and has its name: it takes the place of the old one and of the increments before
    /// `firstSequence`. Returns what can be removed.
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

    /// The log has been off, and begins in `dir` as it is now: what another time has left in the folder is replaced. A manifest
    /// that cannot be read stays, and so do files whose manifest is lost; then no log begins.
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

    /// Whether there is a log without its manifest. One that was beginning is none (`undoBeginning`).
    private func hasOrphans() throws(DiskError) -> Bool {
        let entries = try disk.list(path)
        return entries.contains { names.holdsData($0.name) && $0.size > 0 }
            && !entries.contains { $0.name == names.temporaryManifest }
    }

    /// A log that was to begin has not: its files go, and those of another time stay. What begins before the next attempt, on
    /// cores that still log, counts as little.
    package func dropProvisional(_ logger: Logger) {
        guard let old = replacing.withLock({ $0 }), !isLost.load(ordering: .relaxed) else { return }
        take(old)
        // If it were whole, the next start would go by it, whatever is gone by then; empty, it says that they do not count
        // (`undoBeginning`).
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

    /// Removes files that the manifest does not name any more. One that stays does no harm, but takes room: it is said.
    /// Returns what has gone.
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

    /// Removes what an earlier run has left in the folder that its manifest does not name: files of a switch that was not
    /// completed, and such as were to be removed. Only when the data is loaded. Returns their names.
    @discardableResult
    package func removeUnlisted(_ logger: Logger) -> [String] {
        do throws(DiskError) {
            let known = Set(manifest.files.map(\.name))
            return remove(
                try disk.list(path).map(\.name).filter { names.isNumbered($0) && !known.contains($0) }, logger
            )
        } catch {
            // Without a folder there is nothing in it.
            if error != .notFound {
                logger.warning("append-only file: \(path) could not be listed: \(error)")
            }
            return []
        }
    }

    /// Removes what a rewrite of redis-server has replaced and its manifest still names. Only when the data is loaded. The next
    /// manifest does not name it. Returns the names.
    package func removeHistory(_ logger: Logger) -> [String] {
        let replaced = shared.withLock { manifest in
            defer { manifest.history = [] }
            return manifest.history
        }
        return remove(replaced.map(\.name), logger)
    }

    /// Bytes of the files named now: for figures, and for when to rewrite. What cannot be looked at counts as nothing
    /// here; whoever needs the file will say what is wrong with it.
    package var bytes: Int { manifest.files.reduce(0) { $0 + bytes(of: $1) } }

    /// Those of the base.
    package var baseBytes: Int { manifest.base.map(bytes) ?? 0 }

    private func bytes(of file: LogManifest.File) -> Int { (try? disk.size(path(of: file.name))) ?? 0 }
}
