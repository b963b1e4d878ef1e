import Durability
import Logging
import Reactor
import Wire

/// What a start, or `coronet check aof`, has found of the append-only file: the facts behind `RecoveryFindings`, and
/// what to say about them.
public struct LogReport: Sendable {
    /// One file of the manifest.
    public struct File: Sendable {
        /// As the manifest has it.
        public let listed: LogManifest.File
        /// Its path.
        public let path: String
        /// Bytes.
        public var size = 0
        /// Where the snapshot ends with which it begins; 0 if it begins with none, or is one to its end.
        public var recordsStart = 0
        /// Where the snapshot ends that it is, or begins with; nil if there is none.
        public var snapshotEnd: Int? { recordsStart > 0 ? recordsStart : finding == nil ? size : nil }
        /// What it is; nil for a base that is a snapshot, whose reader checks it.
        public var finding: LogInspection.Finding?
        /// Whole records.
        public var records = 0
        /// Where the last of them ends, whatever the sums say.
        var recordsEnd = 0
        /// Whether it has checksums.
        public var hasSums = false
        /// Whether it has one for all of it, as a base of records.
        var hasOneSum = false
        /// Nothing was written behind it by the same core, so that it may end torn.
        public var mayEndTorn = false
        /// Why it could not be read.
        public var error: DiskError?

        /// Whether it may hold records before `earlier`, which the manifest names first, has its last. So it is with files of
        /// different cores, and with that of a call on whole databases, which names no core: it is there before any core goes on
        /// to its next file. Where redis-server has added a file, its manifest names no cores at all.
        package func isIndependent(of earlier: File) -> Bool {
            // An increment without checksums names no core either, but it names its boot.
            let core = listed.core ?? (listed.boot == nil ? nil : 0)
            return earlier.listed.core != nil && core != earlier.listed.core
        }
    }

    /// What decides.
    public var findings: RecoveryFindings
    /// The manifest, if there is a good one.
    public var manifest = LogManifest()
    /// Its files in order.
    public var files: [File] = []
    /// Files in the folder that it does not name.
    public var unlisted: [String] = []
    /// What is wrong, in sentences.
    public var problems: [String] = []
}

/// Looks at a log.
public struct LogInspector {
    package let folder: String
    package let names: LogNames
    /// Where the single file of old would be.
    package let singlePath: String
    package let disk: any Disk
    /// Who is told how far it is.
    private let logger: Logger?

    /// Looks at the log in a folder.
    public init(
        folder: String, names: LogNames, singlePath: String, disk: any Disk, logger: Logger? = nil
    ) {
        self.folder = folder
        self.logger = logger
        self.names = names
        self.singlePath = singlePath
        self.disk = disk
    }

    /// Everything there is to know. Reads all increments.
    public func inspect(
        wantsLog: Bool, loadsTruncated: Bool, snapshot: RecoveryFindings.Snapshot
    ) -> LogReport {
        var report = LogReport(
            findings: RecoveryFindings(
                wantsLog: wantsLog, loadsTruncated: loadsTruncated, snapshot: snapshot, log: .none))
        guard wantsLog else { return report }
        let entries: [DiskEntry]
        do throws(DiskError) {
            entries = try disk.list(folder)
        } catch {
            if error != .notFound {
                report.findings.log = .locked
                report.problems.append("\(folder) cannot be read: \(error)")
            } else {
                lookForSingle(&report)
            }
            return report
        }
        guard entries.contains(where: { $0.name == names.manifest }) else {
            let own = entries.filter { names.holdsData($0.name) && $0.size > 0 }
            report.unlisted = entries.map(\.name).filter(names.isOwn)
            if !own.isEmpty {
                report.findings.log = .headless
                report.problems.append("\(folder) holds \(own[0].name), but there is no \(names.manifest)")
            } else {
                lookForSingle(&report)
            }
            return report
        }
        readManifest(&report)
        guard report.findings.log == .listed else { return report }
        let listed = Set(report.manifest.files.map(\.name))
        report.unlisted = entries.map(\.name).filter { names.isOwn($0) && !listed.contains($0) }
        let bytes = entries.reduce(0) { $0 + (listed.contains($1.name) ? $1.size : 0) }
        inspectFiles(&report, logger.map { InspectionProgress(bytesTotal: bytes, logger: $0) })
        return report
    }

    /// Without a folder, or with an empty one, there may be a log from before logs had one.
    private func lookForSingle(_ report: inout LogReport) {
        do throws(DiskError) {
            _ = try disk.size(singlePath)
            report.findings.log = .single
        } catch {
            if error == .notFound { return }
            report.findings.log = .locked
            report.problems.append("\(singlePath) cannot be accessed: \(error)")
        }
    }

    private func readManifest(_ report: inout LogReport) {
        let path = "\(folder)/\(names.manifest)"
        do throws(DiskError) {
            let bytes = try disk.read(path, from: 0, count: 16 << 20)
            do throws(ManifestError) {
                report.manifest = try LogManifest(parsing: bytes)
                report.findings.log = .listed
            } catch {
                report.findings.log = .garbled
                report.problems.append("\(path): \(error)")
            }
        } catch {
            report.findings.log = .locked
            report.problems.append("\(path) cannot be read: \(error)")
        }
    }

    private func inspectFiles(_ report: inout LogReport, _ progress: InspectionProgress?) {
        let manifest = report.manifest
        if let base = manifest.base {
            var file = inspectBase(LogReport.File(listed: base, path: "\(folder)/\(base.name)"), progress)
            // The one file of old was written to until the end.
            file.mayEndTorn = !names.isNumbered(base.name) && !hasRecords(manifest.increments)
            report.files.append(file)
            report.findings.base = file.error == .notFound ? .missing : .there
            if let finding = file.finding, !finding.isWhole {
                if file.mayEndTorn { judge(file, &report.findings) } else { report.findings.base = .bad }
            }
            note(file, &report)
        }
        var increments = manifest.increments.map { inspectIncrement($0, progress) }
        for index in increments.indices {
            increments[index].mayEndTorn = increments[(index + 1)...].allSatisfy { later in
                later.size == 0 || later.isIndependent(of: increments[index])
            }
        }
        for file in increments {
            note(file, &report)
            judge(file, &report.findings)
        }
        report.files += increments
    }

    private func hasRecords(_ increments: [LogManifest.File]) -> Bool {
        increments.contains { ((try? disk.size("\(folder)/\($0.name)")) ?? 0) > 0 }
    }

    private func judge(_ file: LogReport.File, _ findings: inout RecoveryFindings) {
        let state: RecoveryFindings.Increments
        switch file.finding {
        case _ where file.error == .notFound: state = .missing
        case .whole, nil: state = .whole
        case .torn: state = file.mayEndTorn ? .torn : .bad
        case .broken: state = .bad
        }
        // The worst of all files counts.
        let order: [RecoveryFindings.Increments] = [.whole, .torn, .bad, .missing]
        let rank = { (state: RecoveryFindings.Increments) in order.firstIndex(of: state) ?? 0 }
        if rank(state) > rank(findings.increments) { findings.increments = state }
    }

    private func note(_ file: LogReport.File, _ report: inout LogReport) {
        if let error = file.error {
            if error != .notFound { report.findings.log = .locked }
            report.problems.append("\(file.path) cannot be read: \(error)")
        }
        switch file.finding {
        case .torn(let end) where !file.mayEndTorn:
            report.problems.append(
                "\(file.path): the record at offset \(end) is incomplete, although later writes exist"
            )
        case .torn(let end) where !report.findings.loadsTruncated:
            report.problems.append("\(file.path): the record at offset \(end), the last, is incomplete")
        case .broken(let offset, _, let reason):
            report.problems.append("\(file.path): offset \(offset): \(reason)")
        default: break
        }
    }

    /// Makes a report that has found the single file into the one that a start gets once it has adopted that.
    func inspectAdopted(_ report: inout LogReport) {
        let file = inspectSingle()
        (report.files, report.findings.log, report.findings.base) = ([file], .listed, .there)
        note(file, &report)
        judge(file, &report.findings)
    }

    /// Looks at the file at `singlePath`, as if it were a whole AOF.
    /// - Parameter core: which has written it, if a manifest says so.
    func inspectSingle(core: Int? = nil) -> LogReport.File {
        var listed = LogManifest.File(name: names.stem, sequence: 1, kind: .base)
        listed.core = core
        var file = inspectBase(LogReport.File(listed: listed, path: singlePath))
        file.mayEndTorn = true
        return file
    }

    /// Looks at a file that may be a snapshot, or begin with one.
    func inspectBase(_ file: LogReport.File, _ progress: InspectionProgress? = nil) -> LogReport.File {
        var file = file
        do throws(DiskError) {
            file.size = try disk.size(file.path)
            if file.size == 0, names.isSnapshot(file.listed.name) {
                file.finding = .broken(at: 0, end: 0, reason: "the RDB file is empty")
                return file
            }
            let start = try disk.read(file.path, from: 0, count: RDB.headerLength)
            // A snapshot's own reader checks it, sum included, while it loads. Its name tells where its first bytes are damaged.
            if RDB.Magic(start) != nil || names.isSnapshot(file.listed.name) {
                file.recordsStart = try endOfSnapshot(file)
                guard file.recordsStart > 0 else {
                    progress?.add(file.size)
                    return file
                }
            }
        } catch {
            file.error = error
            return file
        }
        return inspectRecords(file, progress)
    }

    private func inspectIncrement(
        _ increment: LogManifest.File, _ progress: InspectionProgress?
    ) -> LogReport.File {
        inspectRecords(LogReport.File(listed: increment, path: "\(folder)/\(increment.name)"), progress)
    }

    /// Where records begin behind a snapshot, as before Redis 7 in the one file there was; 0 where it is the whole file, or
    /// its end cannot be found.
    private func endOfSnapshot(_ file: LogReport.File) throws(DiskError) -> Int {
        // What has been written as a base is one to its end; only the one file of old may go on.
        if names.isNumbered(file.listed.name) { return 0 }
        var check = RDBCheck(fileSize: file.size)
        while !check.isDone {
            let wanted = check.wanted
            let bytes = try disk.read(file.path, from: wanted.lowerBound, count: wanted.count)
            if bytes.isEmpty { return 0 }
            check.take(bytes.span.raw)
            check.run()
        }
        return check.report.end.flatMap { $0 < file.size ? $0 : nil } ?? 0
    }

    /// Bytes read at a time.
    private static let blockBytes = 4 << 20

    func inspectRecords(_ file: LogReport.File, _ progress: InspectionProgress? = nil) -> LogReport.File {
        var file = file
        var inspection = LogInspection(
            from: file.recordsStart, isOurs: file.listed.core != nil)
        var window = ByteBuffer()
        var offset = file.recordsStart
        do throws(DiskError) {
            file.size = try disk.size(file.path)
            while true {
                let bytes = try disk.read(file.path, from: offset, count: max(Self.blockBytes, window.count))
                offset += bytes.count
                window.append(bytes)
                if bytes.isEmpty { break }
                progress?.add(bytes.count)
                window.removePrefix(inspection.take(window.bytes))
            }
        } catch {
            file.error = error
            return file
        }
        let isAfterRestart = file.listed.boot.map { $0 != disk.boot } ?? false
        let editing = isAfterRestart ? nil : inspection.editing(fileSize: file.size)
        file.finding = editing ?? inspection.conclude(rest: window.bytes, isAfterRestart: isAfterRestart)
        file.records = inspection.records
        file.recordsEnd = inspection.end
        file.hasSums = inspection.hasSums
        file.hasOneSum = inspection.hasOneSum
        return file
    }
}
