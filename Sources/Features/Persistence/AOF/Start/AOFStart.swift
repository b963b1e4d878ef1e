import Durability
import Configuration
import Logging
import Reactor
import ReplicationProtocol

/// What a node does about its AOF when it starts: decided by `StartPreparation`, done by the cores.
enum AOFStart: Sendable {
    /// There is no AOF to keep.
    case off
    /// Replay these files, truncate what follows their last valid record, then create a new incremental file.
    case replay([ReplayJob.File], base: ReplayJob.File?, cuts: [Cut])
    /// Load this snapshot, then begin an AOF with the data as its base.
    case beginWithData(snapshot: String)

    /// A tail to truncate: a torn record, or the preallocation that a killed node has left.
    struct Cut: Sendable {
        let path: String
        let size: Int
        let end: Int
        let isTorn: Bool
    }
}

extension AOFStart {
    /// Checks the files on disk and decides how to start. Only repairs that lose nothing but a torn tail are automatic.
    /// - Returns: nil if the node must not start; the reason has been logged.
    static func prepare(_ settings: Settings, _ folder: AOFFolder, _ disk: any Disk, _ logger: Logger)
        -> AOFStart?
    {
        if settings.log.isOn { folder.undoBeginning(logger) }
        let inspector = LogInspector(
            folder: folder.path, names: folder.names, singlePath: folder.names.stem, disk: disk,
            logger: logger)
        let report = inspector.inspect(
            wantsLog: settings.log.isOn, loadsTruncated: settings.log.loadsTruncated,
            snapshot: snapshot(settings.snapshotFile, disk, logger))
        let decision = report.findings.decision
        for problem in report.problems { logger.error("append-only file: \(problem)") }
        // A temporary manifest may help whoever has to repair the folder.
        if decision.outcome != .refuse {
            folder.remove(report.unlisted.filter(folder.names.isTemporary), logger)
        }
        switch decision.outcome {
        case .empty, .snapshot: return settings.log.isOn ? .replay([], base: nil, cuts: []) : .off
        case .snapshotThenLog: return .beginWithData(snapshot: settings.snapshotFile)
        case .adopt: return adopt(folder, disk, logger) ? prepare(settings, folder, disk, logger) : nil
        case .log, .cutThenLog:
            folder.take(report.manifest)
            return .replay(filesToReplay(report.files), base: snapshotBase(report.files), cuts: cuts(report))
        case .refuse:
            logger.critical(
                "not started (row \(decision.row) of the recovery table). \(remedy(decision.row, settings, folder))"
            )
            return nil
        }
    }

    /// Whether the RDB file exists. An inaccessible one is `.locked`, not missing, so that the node does not start empty instead.
    private static func snapshot(
        _ path: String, _ disk: any Disk, _ logger: Logger
    ) -> RecoveryFindings.Snapshot {
        do throws(DiskError) {
            _ = try disk.size(path)
            return .there
        } catch  where error == .notFound {
            return .none
        } catch {
            logger.error("\(path) cannot be accessed: \(error)")
            return .locked
        }
    }

    static func filesToReplay(_ files: [LogReport.File]) -> [ReplayJob.File] {
        files.compactMap { file in
            guard let finding = file.finding, finding.end > file.recordsStart else { return nil }
            let writer = file.listed.core.map { (core: $0, generation: file.listed.sequence - Int64($0)) }
            return ReplayJob.File(
                path: file.path, start: file.recordsStart, end: finding.end, writer: writer)
        }
    }

    private static func cuts(_ report: LogReport) -> [Cut] {
        report.files.compactMap { file in
            guard let finding = file.finding, finding.end < file.size else { return nil }
            return Cut(path: file.path, size: file.size, end: finding.end, isTorn: !finding.isWhole)
        }
    }

    /// The base, if it is a snapshot or begins with one.
    static func snapshotBase(_ files: [LogReport.File]) -> ReplayJob.File? {
        files.first { $0.listed.kind == .base && ($0.finding == nil || $0.recordsStart > 0) }
            .map { ReplayJob.File(path: $0.path, end: $0.finding == nil ? $0.size : $0.recordsStart) }
    }

    /// A single-file AOF becomes the base in the folder, as redis-server does it.
    private static func adopt(_ folder: AOFFolder, _ disk: any Disk, _ logger: Logger) -> Bool {
        do throws(DiskError) {
            try disk.makeFolder(folder.path)
            try folder.claim()
            var manifest = LogManifest()
            manifest.base = LogManifest.File(name: folder.names.stem, sequence: 1, kind: .base)
            try disk.write(folder.path(of: folder.names.temporaryManifest), manifest.bytes)
            // After a crash between these two renames, `undoBeginning` moves the file back. Otherwise no start would load it.
            try disk.rename(folder.names.stem, to: folder.path(of: folder.names.stem))
            try disk.rename(
                folder.path(of: folder.names.temporaryManifest), to: folder.path(of: folder.names.manifest))
            try disk.syncFolder(folder.path)
            logger.notice("append-only file: \(folder.names.stem) has become the base in \(folder.path)")
            return true
        } catch {
            logger.critical(
                "append-only file: \(folder.names.stem) cannot be moved to \(folder.path): \(error)")
            return false
        }
    }

    static func remedy(_ row: Character, _ settings: Settings, _ folder: AOFFolder) -> String {
        let check = "coronet check aof \(folder.path(of: folder.names.manifest))"
        switch row {
        case "F": return "Restore the manifest, or move the files away to start without them."
        case "G": return "Let the user that runs this node read and write \(folder.path)."
        case "O": return "Let the user that runs this node read \(settings.snapshotFile), or move it away."
        case "H", "I", "J": return "Inspect the files with '\(check)', and restore them from a backup."
        default: return "Repair with '\(check) --fix', which keeps a backup and truncates at the damage."
        }
    }
}

extension AOFStart {
    /// The snapshot file to load first: the AOF's base, or the snapshot where there is no AOF.
    func loadJob(_ settings: Settings, _ disk: any Disk, coreCount: Int) throws(DiskError) -> LoadJob? {
        guard case .replay(_, let base, _) = self else {
            return try LoadJob.atStart(settings.snapshotFile, on: disk, coreCount: coreCount)
        }
        guard let base else { return nil }
        return try LoadJob.atStart(base.path, upTo: base.end, on: disk, coreCount: coreCount)
    }

    /// Bytes to load from the base and incremental files; 0 if no AOF is loaded.
    var bytes: Int {
        guard case .replay(let files, let base, _) = self else { return 0 }
        return files.reduce(base?.end ?? 0) { $0 + $1.end - $1.start }
    }
}

extension LoadJob {
    /// Whether the replication stream may resume from this snapshot. Its expired keys are then loaded too, because the
    /// other side still has them and they must leave through the stream.
    package func mayResumeStream(on disk: any Disk) -> Bool {
        let field = [0xFA, UInt8(SavedPosition.exactField.utf8.count)] + SavedPosition.exactField.utf8
        // The load itself reports a file that cannot be read.
        guard let start = try? disk.read(path, from: 0, count: min(size, 512)) else { return false }
        return start.indices.contains { start[$0...].starts(with: field) }
    }
}
