import Durability
import Configuration
import Glibc
import Reactor
import Wire

/// `coronet check aof`: checks an AOF, reports what it found, and with `--fix` truncates files at the damage.
package struct LogCheck: FileCheck {
    private let files: [LogReport.File]
    private let report: LogReport?
    /// The check of the base file's RDB data; nil if it has none.
    private let base: SnapshotCheck?
    private let disk = SystemDisk()
    private let path: String
    private let folder: String
    /// A running node has locked the directory, and may write during the check.
    private let isInUse: Bool

    /// Advice for the user: the command that repairs the AOF, or why it cannot be repaired.
    package var remedy: String {
        if isInUse { return "stop the node and check again: coronet check aof \(path)" }
        return loss ?? "to truncate at the damage: coronet check aof \(path) --fix"
    }

    /// Describes damage that `--fix` cannot repair; nil if there is none.
    private var loss: String? {
        if let report, report.findings.log != .listed {
            return "the manifest cannot be repaired: restore it from a backup"
        }
        let lost = files.first { $0.error != nil || $0.size == 0 && $0.finding?.isWhole == false }
        if let lost { return "\(lost.path) cannot be repaired: restore it from a backup" }
        return base?.isLost == true ? base?.remedy : nil
    }

    /// Checks an AOF, given the path of its manifest, its directory or a single file. Throws a message for the user if there is
    /// nothing to check.
    package init(_ given: String) throws(CheckFailure) {
        let path = try Self.manifest(in: given) ?? given
        self.path = path
        do throws(DiskError) {
            _ = try disk.size(path)
        } catch {
            throw CheckFailure(text: "\(path): \(error)")
        }
        let name = path.split(separator: "/").last.map(String.init) ?? path
        folder = parentFolder(of: path)
        isInUse = Self.isInUse(folder)
        guard name.hasSuffix(".manifest") else {
            let inspector = LogInspector(
                folder: folder, names: LogNames(stem: name), singlePath: path, disk: disk)
            let file = inspector.inspectSingle(core: Self.core(of: name, listedIn: folder))
            (files, report, base) = ([file], nil, try Self.snapshot(in: [file]))
            return
        }
        let inspector = LogInspector(
            folder: folder, names: LogNames(stem: String(name.dropLast(".manifest".count))),
            singlePath: "", disk: disk)
        let found = inspector.inspect(wantsLog: true, loadsTruncated: true, snapshot: .none)
        (files, report) = (found.files, found)
        base = try Self.snapshot(in: found.files)
    }

    /// The `core` of a file's entry in the manifest beside it; nil if there is no such entry or field. In a file with a `core`,
    /// Coronet's records are valid only with a checksum.
    private static func core(of name: String, listedIn folder: String) -> Int? {
        guard let path = try? manifest(in: folder),
            let bytes = try? SystemDisk().read(path, from: 0, count: 16 << 20),
            let manifest = try? LogManifest(parsing: bytes)
        else { return nil }
        return manifest.files.first { $0.name == name }?.core
    }

    private static func snapshot(in files: [LogReport.File]) throws(CheckFailure) -> SnapshotCheck? {
        guard let file = files.first(where: { $0.listed.kind == .base && $0.error == nil }),
            let end = file.snapshotEnd
        else { return nil }
        return try SnapshotCheck(file.path, upTo: end)
    }

    /// The path of the only manifest in a directory; nil if `folder` cannot be listed as a directory.
    private static func manifest(in folder: String) throws(CheckFailure) -> String? {
        guard let entries = try? SystemDisk().list(folder) else { return nil }
        let manifests = entries.map(\.name).filter { $0.hasSuffix(".manifest") }
        guard !manifests.isEmpty else {
            throw CheckFailure(
                text:
                    "\(folder): holds no manifest; restore it from a backup, or name each AOF file to check it alone"
            )
        }
        guard manifests.count == 1 else {
            throw CheckFailure(text: "\(folder): holds \(manifests.count) manifests; name the one to check")
        }
        return folder + "/" + manifests[0]
    }

    /// Whether the AOF is undamaged. A torn tail counts as damage.
    package var isWhole: Bool {
        if let report, report.findings.log != .listed { return false }
        return base?.isWhole != false && files.allSatisfy { $0.error == nil && $0.finding?.isWhole != false }
    }

    /// Describes values in the base file that this version does not support; nil if there are none.
    package var obstacle: String? { base?.obstacle }

    package var trial: TrialLoad? { isInUse ? nil : TrialLoad(files) }
    package var verdict: String { "valid" }

    /// What was found, line by line.
    package var lines: [String] {
        var lines =
            isInUse ? ["a running node is using this AOF: unfinished writes may look like damage"] : []
        lines += files.map(Self.line)
        if let base, !base.isWhole { lines += base.lines.filter { $0.hasPrefix("damaged") } }
        if let report {
            lines += report.problems.filter { problem in !files.contains { problem.hasPrefix($0.path) } }
            for name in report.unlisted { lines.append("\(name): not in the manifest, never loaded") }
        }
        if !isWhole { lines.append("damaged") }
        return lines
    }

    private static func line(_ file: LogReport.File) -> String {
        if let error = file.error { return "\(file.path): \(error)" }
        let facts =
            "\(file.size) bytes, \(file.records) record\(file.records == 1 ? "" : "s"), \(file.hasSums ? "with" : "without") checksums"
        switch file.finding {
        case nil: return "\(file.path): \(file.size) bytes, a snapshot"
        case .whole(let end) where end < file.size:
            return "\(file.path): \(facts): valid, with preallocation after offset \(end)"
        case .whole: return "\(file.path): \(facts): valid"
        case .torn(let end):
            let place = file.mayEndTorn ? "at its end" : "although later writes exist"
            return "\(file.path): \(facts): the record at offset \(end) is incomplete, \(place)"
        case .broken(let offset, _, let reason): return "\(file.path): \(facts): offset \(offset): \(reason)"
        }
    }

    /// Truncates each damaged file after the last complete batch before the damage, and keeps the original beside it as a backup.
    /// Returns the lines that report what was done.
    package func fix() throws(CheckFailure) -> [String] {
        if isWhole { return ["nothing to repair"] }
        if let loss { throw CheckFailure(text: loss) }
        let claim = try keepNodesOut()
        defer { withExtendedLifetime(claim) {} }
        var lines: [String] = []
        for file in files {
            switch file.finding {
            case .torn(let end), .broken(_, let end, _):
                lines += file.hasOneSum ? try renewSum(of: file) : try cut(file, to: end)
            case .whole, nil: break
            }
            // Repair the RDB data last: that moves the records after it, and would invalidate the offsets used above.
            if file.listed.kind == .base, let base, !base.isWhole { lines += try base.fix() }
        }
        return lines
    }

    /// Whether another process has locked the directory.
    private static func isInUse(_ folder: String) -> Bool {
        do throws(DiskError) {
            _ = try SystemDisk().claim(folder)
            return false
        } catch {
            return error.errno == EWOULDBLOCK
        }
    }

    /// Locks the directory for the repair. A running node would keep writing at its old offset in a truncated file.
    private func keepNodesOut() throws(CheckFailure) -> FolderClaim? {
        do throws(DiskError) {
            return try disk.claim(folder)
        } catch  where error.errno == EWOULDBLOCK {
            throw CheckFailure(text: "\(folder): a running node is using this AOF: stop it first")
        } catch {
            // The file system has no locks, so the user must make sure that no node is running.
            return nil
        }
    }

    private func cut(_ file: LogReport.File, to end: Int) throws(CheckFailure) -> [String] {
        var lost = 0
        let backup = try FileRepair.run(file.path) { (new) throws(DiskError) in
            lost = try disk.recordBytes(of: file.path, behind: end, size: file.size)
            try new.copy(0..<end)
        }
        return [
            "backup of the original: \(backup)",
            "\(file.path): truncated at offset \(end) (\(lost) bytes lost)",
        ]
    }

    /// Repairs a base file that has one checksum for all of its records. That checksum cannot locate the damage, so every record
    /// before the first unreadable one is kept, under a new checksum.
    private func renewSum(of file: LogReport.File) throws(CheckFailure) -> [String] {
        let backup = try FileRepair.run(file.path) { (new) throws(DiskError) in
            var sum = LogChecksum()
            try new.copy(0..<file.recordsEnd) { sum.add($0) }
            var line = ByteBuffer()
            LogAnnotation.appendCheck(sum, to: &line)
            try new.append(line.bytes.copied())
        }
        return [
            "backup of the original: \(backup)",
            "\(file.path): keeps its first \(file.recordsEnd) of \(file.size) bytes, with a new checksum",
            "warning: the remaining data may contain corruption that cannot be located",
        ]
    }
}
