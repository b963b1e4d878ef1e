/// The names in the log's folder, as redis-server makes them.
package struct LogNames: Equatable, Sendable {
    /// `appendfilename`.
    package var stem: String

    /// Names that begin so.
    package init(stem: String) { self.stem = stem }

    /// The list of files.
    package var manifest: String { stem + ".manifest" }
    /// The list while it is being replaced.
    package var temporaryManifest: String { "temp-" + manifest }

    /// A base, as a snapshot or as records.
    package func base(_ sequence: Int64, isSnapshot: Bool) -> String {
        "\(stem).\(sequence).base.\(isSnapshot ? "rdb" : "aof")"
    }

    /// A base while it is being written.
    package func temporaryBase(_ sequence: Int64) -> String { "temp-\(stem).\(sequence).base" }

    /// The file that commits are tried in.
    package var temporaryProbe: String { "temp-\(stem).probe" }

    /// An increment.
    package func increment(_ sequence: Int64) -> String { "\(stem).\(sequence).incr.aof" }

    /// Whether a manifest can name files that begin so: redis-server reads no longer lines, nor does a start.
    package var fitManifest: Bool {
        let longest = LogManifest.File(
            name: increment(LogManifest.sequenceMax), sequence: LogManifest.sequenceMax, kind: .increment,
            core: 9999, cores: 9999, boot: String(repeating: "0", count: 36))
        return longest.line.utf8.count < LogManifest.lineMax
    }

    /// Whether a name is one that `base` or `increment` make, of any number.
    package func isNumbered(_ name: String) -> Bool {
        ["incr.aof", "base.rdb", "base.aof"].contains(Self.ending(of: name, numberedBehind: stem))
    }

    /// Whether a name is one that a manifest could list: a numbered one, or that of the single file of old, which became a base.
    package func holdsData(_ name: String) -> Bool { isNumbered(name) || name == stem }

    /// Whether a name says that all of the file is a snapshot.
    package func isSnapshot(_ name: String) -> Bool { isNumbered(name) && name.hasSuffix(".base.rdb") }

    /// Whether a name is one of a file that never counted: ours, or the increment with which redis-server begins a log. How it
    /// begins is not enough, since the folder may hold another log with a longer name.
    package func isTemporary(_ name: String) -> Bool {
        [temporaryManifest, temporaryProbe, "temp-\(stem).incr"].contains(name)
            || Self.ending(of: name, numberedBehind: "temp-" + stem) == "base"
    }

    /// Whether a file in the folder is one of ours that no manifest needs once it is not listed.
    package func isOwn(_ name: String) -> Bool {
        isTemporary(name) || (name.hasPrefix(stem + ".") && name != manifest)
    }

    /// Of `prefix.NUMBER.ending` the ending; nil of any other name.
    private static func ending(of name: String, numberedBehind prefix: String) -> Substring? {
        guard name.hasPrefix(prefix + ".") else { return nil }
        let rest = name.dropFirst(prefix.count + 1)
        let parts = rest.split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty, parts[0].utf8.allSatisfy({ 48...57 ~= $0 }) else {
            return nil
        }
        return parts[1]
    }
}
