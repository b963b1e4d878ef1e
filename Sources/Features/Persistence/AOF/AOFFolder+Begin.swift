import Durability
import Logging
import Reactor

// Creating an AOF from an RDB file, and cleaning up after a crash during the creation of an AOF.
extension AOFFolder {
    /// Creates an AOF whose base file is a hard link to the RDB file that has just been loaded. There must be no AOF yet. On failure,
    /// removes what it has created.
    package func begin(with snapshot: String) throws(DiskError) {
        try disk.makeFolder(path)
        try claim()
        var manifest = LogManifest()
        let name = names.base(1, isSnapshot: true)
        manifest.base = LogManifest.File(name: name, sequence: 1, kind: .base)
        do throws(DiskError) {
            try disk.write(path(of: names.temporaryManifest), manifest.bytes)
            try disk.link(snapshot, to: path(of: name))
            try disk.rename(path(of: names.temporaryManifest), to: path(of: names.manifest))
            try disk.syncFolder(path)
        } catch {
            // The order matters if the node crashes here. The manifest goes first, so that it never lists a missing file. The
            // temporary manifest goes last, because it tells `undoBeginning` to remove a leftover base file.
            for name in [names.manifest, name, names.temporaryManifest] { try? disk.remove(path(of: name)) }
            throw error
        }
        take(manifest)
    }

    /// Recovers at startup from a crash during the creation of an AOF, which leaves a temporary manifest and no manifest.
    ///
    /// If the temporary manifest lists a base file and an incremental file, the AOF is complete, and only the manifest's rename is
    /// left to do. Otherwise the base and incremental files are removed: the data is still where it was before, such as in the RDB
    /// file. A single-file AOF (before Redis 7) that was being moved into the directory is moved back.
    package func undoBeginning(_ logger: Logger) {
        // Read errors are left for `LogInspector` to report.
        guard isMissing(names.manifest), let found = try? disk.list(path).map(\.name),
            let bytes = try? disk.read(path(of: names.temporaryManifest), from: 0, count: 16 << 20)
        else { return }
        if let manifest = try? LogManifest(parsing: bytes), !manifest.increments.isEmpty {
            if manifest.base != nil {
                return moveBack(path(of: names.temporaryManifest), to: path(of: names.manifest), logger)
            }
            // Without a base file, incremental files stay empty until their manifest is renamed. If one has data, the real manifest
            // has been lost: keep the files, and let the start be refused.
            if manifest.increments.contains(where: { (try? disk.size(path(of: $0.name))) ?? 0 > 0 }) {
                return
            }
        }
        let removed = remove(found.filter(names.isNumbered).sorted(), logger)
        if !removed.isEmpty {
            logger.notice(
                "append-only file: removed incomplete initial AOF files: \(removed.joined(separator: ", "))"
            )
        }
        guard found.contains(names.stem), (try? disk.size(names.stem)) == nil else { return }
        moveBack(path(of: names.stem), to: names.stem, logger)
    }

    /// Whether the file is known not to exist. False after any other error.
    func isMissing(_ name: String) -> Bool {
        do throws(DiskError) {
            _ = try disk.size(path(of: name))
            return false
        } catch {
            return error == .notFound
        }
    }

    private func moveBack(_ old: String, to new: String, _ logger: Logger) {
        do throws(DiskError) {
            try disk.rename(old, to: new)
        } catch {
            logger.error("append-only file: \(old) cannot be moved to \(new): \(error)")
        }
    }
}
