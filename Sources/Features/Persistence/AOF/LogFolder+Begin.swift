import Durability
import Logging
import Reactor

// How a log begins beside data that is elsewhere, and what becomes of one that has not got that far.
extension LogFolder {
    /// There is a snapshot, which has been loaded, and no log: the snapshot becomes the log's base, under a second name. Where
    /// that cannot be, there is still no log.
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
            // The manifest first, which must not name what is missing; the one in the making last (`undoBeginning`).
            for name in [names.manifest, name, names.temporaryManifest] { try? disk.remove(path(of: name)) }
            throw error
        }
        take(manifest)
    }

    /// No manifest, but one in the making: a log was to begin when its node was killed. If that names a base and what follows it,
    /// all of that is there, and it gets its name. Else its files have never counted, since until then the data is elsewhere; they
    /// go. The single file of old, if it was being adopted, goes back to where it was.
    package func undoBeginning(_ logger: Logger) {
        // What cannot be looked at the inspection of the log finds out.
        guard isMissing(names.manifest), let found = try? disk.list(path).map(\.name),
            let bytes = try? disk.read(path(of: names.temporaryManifest), from: 0, count: 16 << 20)
        else { return }
        if let manifest = try? LogManifest(parsing: bytes), !manifest.increments.isEmpty {
            if manifest.base != nil {
                return moveBack(path(of: names.temporaryManifest), to: path(of: names.manifest), logger)
            }
            // Such increments are empty until their manifest has its name. If they are not, it has been lost.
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

    /// Whether there is surely no file of that name.
    private func isMissing(_ name: String) -> Bool {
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
