import Keyspace
import Wire

extension MultiKey {
    /// LCS key1 key2 [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]
    static func lcs(
        _ call: borrowing Call, _ images: [KeyImage], reply: inout ReplyWriter
    ) throws(CommandError) -> [KeyWrite] {
        guard images.allSatisfy({ $0.kind == nil || $0.kind == .string }) else { throw .lcsKinds }
        let options = try LCSOptions(call)
        let (a, b) = (images[0].bytes, images[1].bytes)
        guard max(a.count, b.count) < Int(UInt32.max) - 1 else { throw .lcsTooLong }
        guard (a.count + 1) * (b.count + 1) * 4 <= call.stringLengthMax else { throw .lcsTooLarge }
        let table = LCSTable(a, b)
        if options.length {
            reply.integer(table.length)
        } else if options.ranges {
            write(table, options, reply: &reply)
        } else {
            reply.bulk(table.subsequence.span.raw)
        }
        return []
    }

    private static func write(_ table: LCSTable, _ options: LCSOptions, reply: inout ReplyWriter) {
        let matches = table.matches.filter { $0.length >= options.minimum }
        reply.map(2)
        reply.bulk("matches" as StaticString)
        reply.array(matches.count)
        for match in matches {
            reply.array(options.matchLengths ? 3 : 2)
            for start in [match.startA, match.startB] {
                reply.array(2)
                reply.integer(start)
                reply.integer(start + match.length - 1)
            }
            if options.matchLengths { reply.integer(match.length) }
        }
        reply.bulk("len" as StaticString)
        reply.integer(table.length)
    }
}

/// What LCS was told beside its keys.
struct LCSOptions {
    var length = false
    var ranges = false
    var matchLengths = false
    var minimum: Int64 = 0

    init(_ call: borrowing Call) throws(CommandError) {
        var index = 3
        while index < call.arguments.count {
            let word = call.arguments[index]
            if word.spells("len") {
                length = true
            } else if word.spells("idx") {
                ranges = true
            } else if word.spells("withmatchlen") {
                matchLengths = true
            } else if word.spells("minmatchlen"), index + 1 < call.arguments.count {
                index += 1
                minimum = try call.integer(at: index)
            } else {
                throw .syntax
            }
            index += 1
        }
        guard !(length && ranges) else { throw .lcsLenAndIdx }
    }
}

/// The classic table: cell (i, j) holds the length of the longest common subsequence of the first i bytes of `a` and
/// the first j of `b`. Walking back from the last cell finds one such subsequence.
///
/// A cell equals its left neighbour or is one more, so it is kept as one bit, and one addition computes 64 cells
/// (Crochemore, Iliopoulos, Pinzon and Reid, "A fast and practical bit-vector algorithm for the LCS problem", 2001).
struct LCSTable {
    /// Bytes that lie side by side in both strings.
    struct Match: Equatable {
        var startA: Int
        var startB: Int
        var length: Int
    }

    private let a: [UInt8]
    private let b: [UInt8]
    /// Bit `j % 64` of word `j / 64 * a.count + i` is set if cell (i + 1, j + 1) equals its left neighbour.
    private let words: [UInt64]
    let length: Int

    init(_ a: [UInt8], _ b: [UInt8]) {
        self.a = a
        self.b = b
        var words = [UInt64](repeating: 0, count: (b.count + 63) / 64 * a.count)
        var carries = [UInt8](repeating: 0, count: a.count)
        var length = 0
        // Where each byte stands among the present 64 of `b`.
        var places = [256 of UInt64](repeating: 0)
        var table = words.mutableSpan
        var carry = carries.mutableSpan
        for start in stride(from: 0, to: a.isEmpty ? 0 : b.count, by: 64) {
            let columns = start..<min(start + 64, b.count)
            for j in columns { places[Int(b[j])] |= 1 &<< UInt64(j - start) }
            var row = UInt64.max
            let first = start / 64 * a.count
            for i in a.indices {
                let matches = places[Int(a[i])]
                let sum = UInt128(row) &+ UInt128(row & matches) &+ UInt128(carry[i])
                row = UInt64(truncatingIfNeeded: sum) | row & ~matches
                carry[i] = UInt8(truncatingIfNeeded: sum >> 64)
                table[first &+ i] = row
            }
            length += (~row).nonzeroBitCount
            for j in columns { places[Int(b[j])] = 0 }
        }
        (self.words, self.length) = (words, length)
    }

    /// The pairs of positions that match, from the ends to the starts. Where both ways back are equally good, the
    /// second string gives way.
    private func walkBack(_ visit: (_ i: Int, _ j: Int) -> Void) {
        var (i, j) = (a.count, b.count)
        while i > 0, j > 0 {
            if a[i - 1] == b[j - 1] {
                visit(i - 1, j - 1)
                i -= 1
                j -= 1
            } else if words[(j - 1) / 64 * a.count + i - 1] &>> UInt64((j - 1) % 64) & 1 == 0 {
                i -= 1
            } else {
                j -= 1
            }
        }
    }

    /// The subsequence itself.
    var subsequence: [UInt8] {
        var (bytes, end) = ([UInt8](repeating: 0, count: length), length)
        walkBack { i, _ in
            end -= 1
            bytes[end] = a[i]
        }
        return bytes
    }

    /// The subsequence as runs, the last run first.
    var matches: [Match] {
        var matches: [Match] = []
        walkBack { i, j in
            if let last = matches.last, last.startA == i + 1, last.startB == j + 1 {
                matches[matches.count - 1] = Match(startA: i, startB: j, length: last.length + 1)
            } else {
                matches.append(Match(startA: i, startB: j, length: 1))
            }
        }
        return matches
    }
}
