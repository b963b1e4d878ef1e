import Durability
import Glibc
import Reactor
import Wire

/// What `coronet check rdb` does: looks through a snapshot file, says what it found, and on demand keeps what is whole.
package struct SnapshotCheck: FileCheck {
    private let path: String
    /// Bytes of the file, or of its beginning, that are looked at.
    private let size: Int
    private let report: RDBCheck.Report

    /// Nothing is wrong, or nothing in it can be read.
    package var isWhole: Bool { report.isWhole || stranger != nil }

    /// It is damaged, and nothing of it can be kept.
    package var isLost: Bool { !isWhole && !isLog && report.wholeParts.isEmpty }

    /// Why a file cannot be followed although it is not damaged: it is of another kind, or holds what cannot even be passed over.
    /// Nil for all others, and for a log.
    private var stranger: RDBError? {
        guard let error = report.failure?.error, !isLog else { return nil }
        return report.version == 0 || error.isFirstOfMany ? error : nil
    }

    /// Another kind of file; values of types that are not supported, and what there is beside keys.
    package var obstacle: String? {
        if let stranger { return "this version of Coronet cannot load it: \(stranger.sentence)" }
        let types = report.types.keys.filter { !RDB.holds(type: $0) }.sorted()
        let held =
            types.map { "values of the type \(Self.name(ofType: $0))" }
            + report.foreign.keys.filter { $0 != RDBItem.moduleData && $0 != RDB.functions }.sorted()
        if held.isEmpty { return nil }
        return "this version of Coronet cannot load it: it holds \(held.joined(separator: ", "))"
    }

    package var trial: TrialLoad? { TrialLoad(snapshot: path, size: size) }
    package var verdict: String { "a node can load it" }

    private static func name(ofType type: UInt8) -> String { RDB.typeName(type) ?? "type \(type)" }

    /// The command that repairs it, and what that does.
    package var remedy: String {
        if isLog { return "it holds commands, so it is an append-only file: coronet check aof \(path)" }
        if isLost { return "it contains no valid data: restore it from a backup" }
        return "to keep the valid entries: coronet check rdb \(path) --fix"
    }

    /// Looks through a file, or its beginning: what follows `end` stays as it is. Throws a sentence where it cannot be read.
    package init(_ path: String, upTo end: Int? = nil) throws(CheckFailure) {
        self.path = path
        let disk = SystemDisk()
        do throws(DiskError) {
            if let end { size = end } else { size = try disk.size(path) }
            let zerosStart = try disk.contentEnd(of: path, in: 0..<size) { bytes in
                bytes.lastIndex { $0 != 0 }.map { $0 + 1 } ?? 0
            }
            var check = RDBCheck(fileSize: size, zerosFrom: zerosStart)
            while true {
                check.run()
                if check.isDone { break }
                let wanted = check.wanted
                let bytes = try disk.read(path, from: wanted.lowerBound, count: wanted.count)
                // It has become shorter meanwhile.
                if bytes.isEmpty { throw DiskError(errno: EIO) }
                check.take(bytes.span.raw)
            }
            report = check.report
        } catch {
            throw CheckFailure(text: "\(path): \(error)")
        }
    }

    /// What was found, line by line.
    package var lines: [String] {
        var lines = ["\(path): \(size) bytes"]
        guard report.version > 0 else { return lines }
        lines.append("version \(report.version)")
        for fact in report.facts { lines.append("\(fact.name): \(fact.value)") }
        lines.append("\(report.keyCount) keys, \(report.expiring) of them expire")
        for (database, keys) in report.keys.sorted(by: { $0.key < $1.key }) {
            lines.append("database \(database): \(keys) keys")
        }
        for (type, keys) in report.types.sorted(by: { $0.key < $1.key }) {
            lines.append("\(Self.name(ofType: type)): \(keys) keys")
        }
        for (name, count) in report.foreign.sorted(by: { $0.key < $1.key }) {
            lines.append("\(name): \(count)")
        }
        for offset in report.damagedEntries.prefix(20) {
            let fault = report.reasons[offset].map { "cannot be read: \($0)" } ?? "cannot be decompressed"
            lines.append("damaged: the entry at offset \(offset) \(fault)")
        }
        if report.damagedEntries.count > 20 {
            lines.append("damaged: \(report.damagedEntries.count - 20) more entries cannot be decompressed")
        }
        if report.repeatedEntries.count > 0 {
            let (count, first) = report.repeatedEntries
            lines.append(
                "damaged: \(count) entries have a duplicate key, the first at offset \(first)")
        }
        if let failure = report.failure {
            lines.append("damaged: at offset \(failure.offset) \(failure.error.sentence)")
        } else if report.isWhole {
            lines.append("valid: every entry is readable and the checksum matches")
        }
        return lines
    }

    /// What follows the snapshot, or the first byte where there is none, begins like a record.
    private var isLog: Bool {
        guard let end = report.version == 0 ? 0 : report.end, end < size else { return false }
        return (try? SystemDisk().read(path, from: end, count: 1)) == [UInt8(ascii: "*")]
    }

    /// Writes what is whole in the place of the file, which is kept beside it. Says what it did.
    package func fix() throws(CheckFailure) -> [String] {
        if isWhole { return ["nothing to repair"] }
        if isLog { throw CheckFailure(text: "\(path): nothing has been changed: \(remedy)") }
        guard !isLost else {
            throw CheckFailure(text: "\(path): it contains no valid data, nothing has been changed")
        }
        let backup = try FileRepair.run(path) { (file) throws(DiskError) in try keepWholeParts(file) }
        var lines = ["backup of the original: \(backup)", "\(path): rewritten with \(report.keyCount) keys"]
        if report.end == nil, let failure = report.failure {
            lines.append("discarded: everything after offset \(failure.offset)")
        }
        if case .checksum? = report.failure?.error {
            lines.append(
                "warning: the checksum was wrong, so the data contains corruption that cannot be located")
        }
        return lines
    }

    /// The whole parts one after the other, then an end with a checksum of its own, then what follows the snapshot.
    private func keepWholeParts(_ file: FileRepair) throws(DiskError) {
        var sum = CRC64()
        for part in report.wholeParts { try file.copy(part) { sum.add($0) } }
        // The data no longer matches its replication offset. The last field of a name counts, in Redis too.
        if report.facts.contains(where: { $0.name == "repl-id" || $0.name == "coronet-history-0" }) {
            var field = ByteBuffer()
            field.appendRDB(fact: "repl-offset", "-1")
            sum.add(field.bytes)
            try file.append(field.bytes.copied())
        }
        try file.append(RDB.end(of: report.version, after: sum))
        try file.copy(size..<max(size, try SystemDisk().size(path)))
    }
}
