import Bounds
import Durability
import Logging
import Reactor
import Wire

/// What a start, or `coronet check aof`, has found in the AOF's files: the details behind `RecoveryFindings`, and the problems to report.
package struct LogReport: Sendable {
    /// One file of the manifest.
    package struct File: Sendable {
        /// The file's entry in the manifest.
        package let listed: LogManifest.File
        /// Its path.
        package let path: String
        /// The file's size in bytes.
        package var size = 0
        /// The offset at which records follow an RDB preamble; 0 if the file has no preamble, or is all RDB data.
        package var recordsStart = 0
        /// The offset at which the file's RDB data ends; nil if it has none.
        package var snapshotEnd: Int? { recordsStart > 0 ? recordsStart : finding == nil ? size : nil }
        /// The result of checking the records; nil for a base file in RDB format, which the RDB reader checks.
        package var finding: LogInspection.Finding?
        /// The number of complete records.
        package var records = 0
        /// The offset at which the last complete record ends, whether or not the checksums match.
        var recordsEnd = 0
        /// Whether it has checksums.
        package var hasSums = false
        /// Whether one checksum covers the whole file, as in a base file of commands.
        var hasOneSum = false
        /// The same core wrote no later file, so an incomplete last record can be a torn tail from a crash rather than corruption.
        package var mayEndTorn = false
        /// Why it could not be read.
        package var error: DiskError?

        /// Whether this file may have been written before `earlier`, which the manifest lists first, was complete. If so, data in
        /// this file does not make a torn tail of `earlier` corruption. That applies to the per-core files of earlier versions: to
        /// files of different cores, and to the file of a FLUSHALL, FLUSHDB or SWAPDB, which has no `core` and is written before any
        /// core moves to its next file. Once redis-server has added a file, no entry of the manifest has a `core`.
        package func isIndependent(of earlier: File) -> Bool {
            // An incremental file without checksums has no `core` either, but it has a `boot`: treat it as core 0's.
            let core = listed.core ?? (listed.boot == nil ? nil : 0)
            return earlier.listed.core != nil && core != earlier.listed.core
        }
    }

    /// The input to the recovery table, which decides how the node starts.
    package var findings: RecoveryFindings
    /// The manifest, if there is a good one.
    package var manifest = LogManifest()
    /// The manifest's files, in order.
    package var files: [File] = []
    /// AOF files in the directory that the manifest does not list.
    package var unlisted: [String] = []
    /// What is wrong, in sentences.
    package var problems: [String] = []
}

/// Checks an AOF's files without changing them.
package struct LogInspector {
    package let folder: String
    package let names: LogNames
    /// The path of a single-file AOF (before Redis 7), if there is one.
    package let singlePath: String
    package let disk: any Disk
    /// Receives the progress messages.
    private let logger: Logger?

    /// Prepares to check the AOF in `folder`.
    package init(
        folder: String, names: LogNames, singlePath: String, disk: any Disk, logger: Logger? = nil
    ) {
        self.folder = folder
        self.logger = logger
        self.names = names
        self.singlePath = singlePath
        self.disk = disk
    }

    /// Checks the manifest and the files that it lists. Reads every incremental file in full.
    package func inspect(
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

    /// If the AOF's directory is missing or holds no data, there may be a single-file AOF (before Redis 7).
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
            // A single-file AOF that became the base file was appended to, so it may have a torn tail unless later files have data.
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

    /// Turns a report that has found a single-file AOF into the report that a start gets after making that file the base file.
    func inspectAdopted(_ report: inout LogReport) {
        let file = inspectSingle()
        (report.files, report.findings.log, report.findings.base) = ([file], .listed, .there)
        note(file, &report)
        judge(file, &report.findings)
    }

    /// Checks the file at `singlePath` as if it were a whole AOF.
    /// - Parameter core: the `core` of the file's manifest entry, if any.
    func inspectSingle(core: Int? = nil) -> LogReport.File {
        var listed = LogManifest.File(name: names.stem, sequence: 1, kind: .base)
        listed.core = core
        var file = inspectBase(LogReport.File(listed: listed, path: singlePath))
        file.mayEndTorn = true
        return file
    }

    /// Checks a base file, which may hold RDB data, commands, or an RDB preamble followed by commands.
    func inspectBase(_ file: LogReport.File, _ progress: InspectionProgress? = nil) -> LogReport.File {
        var file = file
        do throws(DiskError) {
            file.size = try disk.size(file.path)
            if file.size == 0, names.isSnapshot(file.listed.name) {
                file.finding = .broken(at: 0, end: 0, reason: "the RDB file is empty")
                return file
            }
            let start = try disk.read(file.path, from: 0, count: RDB.headerLength)
            // The RDB reader checks RDB data, including its checksum, during the load. The file name identifies an RDB file whose
            // header is damaged.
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

    /// The offset at which commands follow the RDB preamble of a single-file AOF (before Redis 7); 0 if the whole file is RDB data,
    /// or if the preamble's end cannot be found.
    private func endOfSnapshot(_ file: LogReport.File) throws(DiskError) -> Int {
        // A base file from a rewrite has nothing after its RDB data; only a single-file AOF can.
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
    private static var blockBytes: Int { Bound.fixed(4 << 20, .notSimulated) }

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
