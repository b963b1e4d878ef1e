import Wire

/// The scripts and functions that the target has never had. One that it lacks only at first is no news: a client that gets NOSCRIPT
/// loads the script and calls it again, and that is in the recording.
struct MissingScripts {
    private static var countMax: Int { 1 << 16 }

    /// By the hash of a name: the line of the first call.
    private var lines: [Int: Int] = [:]

    var firstLine: Int? { lines.values.min() }

    mutating func note(_ reply: RawSpan, toCallOf script: Int, line: Int) {
        let isMissing =
            reply.extracting(first: 10).spells("-noscript ")
            || reply.extracting(first: 23).spells("-err function not found")
        if !isMissing {
            lines[script] = nil
        } else if lines.count < Self.countMax {
            lines[script] = min(line, lines[script] ?? line)
        }
    }
}
