import Durability
import Logging
import Reactor

// Data that a start drops from the AOF is kept in a `.torn` or `.unlisted` file, which no node loads or removes.
extension AOFFolder {
    /// Copies a byte range of `file` to a new `.torn` file, and fsyncs it. Returns the copy's path.
    func saveCopy(of part: Range<Int>, in file: String) throws(DiskError) -> String {
        let copy = try unusedPath("\(file).torn")
        let pieceBytes = 4 << 20
        do throws(DiskError) {
            for offset in stride(from: part.lowerBound, to: part.upperBound, by: pieceBytes) {
                let bytes = try disk.read(
                    file, from: offset, count: min(pieceBytes, part.upperBound - offset))
                try disk.commit(copy, bytes, at: offset - part.lowerBound, durable: false)
            }
            try disk.syncFolder(path)
            return copy
        } catch {
            // Remove the partial copy, if it was created at all.
            try? disk.remove(copy)
            throw error
        }
    }

    /// Renames a file that the manifest does not list, if it is not empty. Returns its new path.
    @discardableResult
    func setAside(_ name: String) throws(DiskError) -> String? {
        guard let size = try? disk.size(path(of: name)), size > 0 else { return nil }
        let aside = try unusedPath("\(path(of: name)).unlisted")
        try disk.rename(path(of: name), to: aside)
        return aside
    }

    /// Renames to `.unlisted` the base and incremental files that the manifest omits but that may hold newer data, as after an older
    /// manifest has been restored. `removeUnlisted` would otherwise delete them. Files older than the listed ones are skipped,
    /// because a rewrite has replaced them.
    func setAsideUnlisted(besides manifest: LogManifest, _ logger: Logger) throws(DiskError) {
        let entries: [DiskEntry]
        do throws(DiskError) { entries = try disk.list(path) } catch {
            if error == .notFound { return }
            throw error
        }
        let listed = Set(manifest.files.map(\.name))
        for entry in entries
        where !entry.isFolder && names.isNumbered(entry.name) && !listed.contains(entry.name) {
            guard !isReplaced(entry.name, by: manifest), let aside = try setAside(entry.name) else {
                continue
            }
            logger.warning(
                "append-only file: \(entry.name) is not in the manifest and was not loaded: kept as \(aside)")
        }
    }

    private func isReplaced(_ name: String, by manifest: LogManifest) -> Bool {
        guard let base = manifest.base,
            let sequence = Int64(name.dropFirst(names.stem.count + 1).prefix { $0 != "." })
        else { return false }
        return sequence
            < (name.hasSuffix(".incr.aof") ? manifest.increments.first?.sequence ?? 0 : base.sequence)
    }

    private func unusedPath(_ wanted: String) throws(DiskError) -> String {
        var (candidate, number) = (wanted, 1)
        while true {
            do throws(DiskError) { _ = try disk.size(candidate) } catch {
                if error == .notFound { return candidate }
                throw error
            }
            number += 1
            candidate = "\(wanted)-\(number)"
        }
    }
}
