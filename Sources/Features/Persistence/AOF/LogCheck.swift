import Durability
import Configuration
import Glibc
import Reactor
import Wire

/// What `coronet check aof` does: looks through a log, says what it found, and on demand cuts what is behind a damage.
public struct LogCheck: FileCheck {
    private let files: [LogReport.File]
    private let report: LogReport?
    /// The base, as far as it is a snapshot.
    private let base: SnapshotCheck?
    private let disk = SystemDisk()
    private let path: String
    private let folder: String
    /// A running node has the folder, and may write while this looks.
    private let isInUse: Bool

    /// The command that repairs it, and what that does; or why none does.
    public var remedy: String {
        if isInUse { return "stop the node and check again: coronet check aof \(path)" }
        return loss ?? "to truncate at the damage: coronet check aof \(path) --fix"
    }

    /// What is missing that no repair brings back; nil if nothing is.
    private var loss: String? {
        if let report, report.findings.log != .listed {
            return "the manifest cannot be repaired: restore it from a backup"
        }
        let lost = files.first { $0.error != nil || $0.size == 0 && $0.finding?.isWhole == false }
        if let lost { return "\(lost.path) cannot be repaired: restore it from a backup" }
        return base?.isLost == true ? base?.remedy : nil
    }

    /// Looks through the log of a manifest, given itself or by its folder, or one file. Throws a sentence where there is nothing
    /// to look at.
    public init(_ given: String) throws(CheckFailure) {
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

    /// Which core has written a file; nil if none has, or no manifest beside it says so. In those of cores all that counts has a
    /// checksum.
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

    /// The one manifest of a folder; nil if the path is none.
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

    /// Nothing is wrong, torn ends included.
    public var isWhole: Bool {
        if let report, report.findings.log != .listed { return false }
        return base?.isWhole != false && files.allSatisfy { $0.error == nil && $0.finding?.isWhole != false }
    }

    /// Values in the base that this version does not hold.
    public var obstacle: String? { base?.obstacle }

    package var trial: TrialLoad? { isInUse ? nil : TrialLoad(files) }
    package var verdict: String { "valid" }

    /// What was found, line by line.
    public var lines: [String] {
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
            "\(file.size) bytes, \(file.records) records, \(file.hasSums ? "with" : "without") checksums"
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

    /// Cuts each damaged file behind its last whole batch before the damage; the files as they were stay beside them.
    /// Says what it did.
    public func fix() throws(CheckFailure) -> [String] {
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
            // Only then: what follows the snapshot moves.
            if file.listed.kind == .base, let base, !base.isWhole { lines += try base.fix() }
        }
        return lines
    }

    /// Whether a running node keeps others out.
    private static func isInUse(_ folder: String) -> Bool {
        do throws(DiskError) {
            _ = try SystemDisk().claim(folder)
            return false
        } catch {
            return error.errno == EWOULDBLOCK
        }
    }

    /// A node that runs would go on writing where the file has been cut.
    private func keepNodesOut() throws(CheckFailure) -> FolderClaim? {
        do throws(DiskError) {
            return try disk.claim(folder)
        } catch  where error.errno == EWOULDBLOCK {
            throw CheckFailure(text: "\(folder): a running node is using this AOF: stop it first")
        } catch {
            // A file system without locks: whoever repairs has to know.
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

    /// The one sum of a base does not show where the damage is: every record before the first that cannot be read is kept.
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
