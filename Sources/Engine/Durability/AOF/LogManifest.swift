import Wire

/// The list of files that make up the data: Redis 7's manifest, read and written as redis-server does.
///
///     file appendonly.aof.4.base.rdb seq 4 type b
///     file appendonly.aof.7.incr.aof seq 7 type i core 0 cores 2 boot 5d0e…
///     file appendonly.aof.8.incr.aof seq 8 type i core 1 cores 2 boot 5d0e…
///
/// The base first, then the increments in their order. `core`, `cores` and `boot` are ours (redis-server ignores pairs that it
/// does not know): the increments of one run 0, 1, ... cores - 1 are one generation, written side by side. Only files
/// of the last generation may end in the middle of a record.
///
/// A comment in the first line holds the CRC64 of all that follows: without a file that was listed the data would be another.
/// Where redis-server has written the manifest last, there is none.
package struct LogManifest: Equatable, Sendable {
    /// What a file is for.
    package enum Kind: String, Sendable {
        /// The data as it was once.
        case base = "b"
        /// What happened since.
        case increment = "i"
        /// Replaced; to be removed.
        case history = "h"
    }

    /// One line.
    package struct File: Equatable, Sendable {
        /// The name in the folder of the manifest.
        package var name: String
        /// Counts up with each file of its kind.
        package var sequence: Int64
        /// What it is for.
        package var kind: Kind
        /// Which core writes it; nil for a base, and for what redis-server wrote.
        package var core: Int?
        /// How many cores its generation has; nil where `core` is.
        package var cores: Int?
        /// The run of the machine in which it is written; nil where that is not known.
        package var boot: String?

        /// One line.
        package init(
            name: String, sequence: Int64, kind: Kind, core: Int? = nil, cores: Int? = nil,
            boot: String? = nil
        ) {
            self.name = name
            self.sequence = sequence
            self.kind = kind
            self.core = core
            self.cores = cores
            self.boot = boot
        }
    }

    /// The data as it was once; nil: it began empty.
    package var base: File?
    /// Replaced files that could not be removed yet.
    package var history: [File] = []
    /// What happened since, in the order in which it is to be replayed.
    package var increments: [File] = []

    /// No files.
    package init() {}

    /// The longest line that redis-server reads.
    static let lineMax = 1024
    /// The greatest number of a file that is read: behind it there are more than any log comes to.
    static let sequenceMax = Int64.max / 2

    // MARK: Reading

    /// Reads a manifest.
    package init(parsing bytes: [UInt8]) throws(ManifestError) {
        guard !bytes.isEmpty else { throw ManifestError(line: 1, problem: .empty) }
        if bytes.starts(with: Self.sumStart),
            !bytes.starts(with: Self.sumLine(of: bytes.dropFirst(Self.sumLength)))
        {
            throw ManifestError(line: 1, problem: .sum)
        }
        var number = 0
        for line in bytes.split(separator: 0x0A, omittingEmptySubsequences: false) {
            number += 1
            // What follows the last line end is no line.
            if line.isEmpty, line.endIndex == bytes.endIndex { break }
            guard line.count < Self.lineMax, line.endIndex < bytes.endIndex else {
                throw ManifestError(line: number, problem: .tooLong)
            }
            if line.first == UInt8(ascii: "#") { continue }
            try take(Self.file(line, number), number)
        }
    }

    private mutating func take(_ file: File, _ number: Int) throws(ManifestError) {
        switch file.kind {
        case .base:
            guard base == nil else { throw ManifestError(line: number, problem: .secondBase) }
            base = file
        case .history: history.append(file)
        case .increment:
            guard file.sequence > increments.last?.sequence ?? 0 else {
                throw ManifestError(line: number, problem: .sequence)
            }
            increments.append(file)
        }
    }

    private static func file(_ line: ArraySlice<UInt8>, _ number: Int) throws(ManifestError) -> File {
        let malformed = ManifestError(line: number, problem: .malformed)
        guard let words = InlineSplitter.split(line.span.raw), words.count >= 6, words.count % 2 == 0 else {
            throw malformed
        }
        var file = File(name: "", sequence: 0, kind: .base)
        var hasKind = false
        for index in stride(from: 0, to: words.count, by: 2) {
            let value = words[index + 1]
            switch String(decoding: words[index], as: UTF8.self).lowercased() {
            case "file":
                file.name = String(decoding: value, as: UTF8.self)
                guard !file.name.utf8.contains(UInt8(ascii: "/")) else {
                    throw ManifestError(line: number, problem: .path)
                }
            case "seq":
                file.sequence = Decimal.parse(value.span.raw) ?? 0
                guard file.sequence <= sequenceMax else {
                    throw ManifestError(line: number, problem: .number)
                }
            case "type":
                guard let kind = Kind(rawValue: String(decoding: value, as: UTF8.self)) else {
                    throw ManifestError(line: number, problem: .kind)
                }
                file.kind = kind
                hasKind = true
            case "core":
                file.core = Decimal.parse(value.span.raw).flatMap { Int(exactly: $0) }
                guard file.core ?? 0 >= 0 else { throw ManifestError(line: number, problem: .number) }
            case "cores": file.cores = Decimal.parse(value.span.raw).flatMap { Int(exactly: $0) }
            case "boot": file.boot = String(decoding: value, as: UTF8.self)
            default: continue
            }
        }
        guard !file.name.isEmpty, file.sequence > 0, hasKind else { throw malformed }
        return file
    }

    // MARK: Writing

    /// The manifest's bytes.
    package var bytes: [UInt8] {
        let files = [base].compactMap { $0 } + history + increments
        let lines = files.flatMap { Array($0.line.utf8) }
        return Self.sumLine(of: lines[...]) + lines
    }

    private static let sumStart = Array("# sum ".utf8)
    /// Bytes of the line with the sum.
    private static let sumLength = sumStart.count + 17

    /// The first line of a manifest that goes on with `lines`.
    private static func sumLine(of lines: ArraySlice<UInt8>) -> [UInt8] {
        let digits = String(CRC64.of(lines.span.raw), radix: 16)
        return sumStart + String(repeating: "0", count: 16 - digits.count).utf8 + digits.utf8 + [0x0A]
    }

    // MARK: Questions

    /// Every file named, in the order of `bytes`.
    package var files: [File] { [base].compactMap { $0 } + history + increments }

    /// The greatest sequence number of an increment; 0 if there is none.
    package var lastSequence: Int64 { increments.last?.sequence ?? 0 }

    /// How many generations of increments there are.
    package var generationCount: Int { increments.count { ($0.core ?? 0) == 0 } }
}

extension LogManifest.File {
    /// Its line. Names that a splitter would cut are quoted.
    var line: String {
        var line = "file \(Self.quoted(name)) seq \(sequence) type \(kind.rawValue)"
        if let core, let cores { line += " core \(core) cores \(cores)" }
        if let boot { line += " boot \(boot)" }
        return line + "\n"
    }

    private static func quoted(_ name: String) -> String {
        let isPlain = name.utf8.allSatisfy { byte in
            (0x21...0x7E).contains(byte) && byte != UInt8(ascii: "\"") && byte != UInt8(ascii: "'")
                && byte != UInt8(ascii: "\\")
        }
        if isPlain { return name }
        var text = "\""
        for byte in name.utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"):
                text += "\\" + String(UnicodeScalar(byte))
            case 0x20...0x7E: text += String(UnicodeScalar(byte))
            default:
                let digits = String(byte, radix: 16)
                text += "\\x" + (digits.count == 1 ? "0" : "") + digits
            }
        }
        return text + "\""
    }
}

/// Why a manifest cannot be read.
package struct ManifestError: Error, Equatable, Sendable, CustomStringConvertible {
    /// What is wrong.
    package enum Problem: String, Sendable {
        /// No lines.
        case empty = "it is empty"
        /// A line beyond what redis-server reads, or without its end.
        case tooLong = "a line is too long or has no end"
        /// Not pairs of words, or one that must be there is not.
        case malformed = "a line is malformed"
        /// A file elsewhere.
        case path = "a file is named by a path"
        /// A type other than b, i, h.
        case kind = "a file has an unknown type"
        /// A number that none of ours has, nor of redis-server's.
        case number = "a sequence number is out of range"
        /// Two bases.
        case secondBase = "there are two bases"
        /// Not what was written.
        case sum =
            "checksum mismatch (if you edited the manifest, remove its first line)"
        /// Increments out of order.
        case sequence = "sequence numbers are not increasing"
    }

    /// From 1.
    package var line: Int
    /// What is wrong.
    package var problem: Problem

    /// In words.
    package var description: String { "line \(line): \(problem.rawValue)" }
}
