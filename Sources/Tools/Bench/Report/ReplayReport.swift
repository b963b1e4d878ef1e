import Configuration

/// What a replay reports beside the usual figures.
struct ReplayReport: Sendable {
    /// The differences of one command, with the first as an example.
    struct Difference: Sendable {
        let line: Int
        let target: String
        let other: String
        let request: String?
        var count = 0
    }

    var lines = 0
    var isCutOff = false
    private(set) var unreadableCount = 0
    /// The first few.
    private var unreadableLines: [Int] = []
    var scriptCommands = 0
    /// By command.
    var leftOut: [String: Int] = [:]
    var cutShort = 0
    var replacedClients = 0
    var missingScripts = MissingScripts()
    var compared = 0
    /// By command.
    var differences: [String: Difference] = [:]

    mutating func noteUnreadable(line: Int) {
        unreadableCount += 1
        if unreadableLines.count < Tally.samplesMax { unreadableLines.append(line) }
    }

    private var sortedDifferences: [(key: String, value: Difference)] {
        differences.sorted { $0.value.line < $1.value.line }
    }

    func text(compares: Bool) -> [String] {
        var text = [
            "recording: \(grouped(lines)) lines" + (isCutOff ? ", and a last one that is cut off" : "")
        ]
        if unreadableCount > 0 {
            let numbers =
                unreadableLines.map { "\($0)" } + (unreadableCount > unreadableLines.count ? ["..."] : [])
            text.append(
                "UNREADABLE LINES: \(grouped(unreadableCount)); line \(numbers.joined(separator: ", "))")
        }
        if scriptCommands > 0 {
            text.append("left out, since their scripts run them: \(grouped(scriptCommands))")
        }
        if !leftOut.isEmpty {
            let names = leftOut.sorted { $0.key < $1.key }.map { "\($0.key) \(grouped($0.value))" }
            text.append(
                "left out, since they administer, log in or set up a connection: \(grouped(leftOut.values.reduce(0, +))) "
                    + "(\(names.joined(separator: ", ")))")
        }
        if cutShort > 0 {
            text.append(
                "blocking commands that were ended because their clients went on: \(grouped(cutShort))")
        }
        if replacedClients > 0 {
            text.append(
                "clients that lost a transaction, a watch, a wait or a subscription to a newer one: \(grouped(replacedClients)); "
                    + "raise --connections")
        }
        if let missingScriptLine = missingScripts.firstLine {
            text.append(
                "line \(missingScriptLine) calls a script or function that was loaded before the recording began. Load it with SCRIPT LOAD "
                    + "or FUNCTION LOAD first, or record from a restart of the application")
        }
        guard compares else { return text }
        guard !differences.isEmpty else {
            return text + ["compared \(grouped(compared)) replies: no differences"]
        }
        let count = differences.values.reduce(0) { $0 + $1.count }
        text.append("DIFFERENCES: \(grouped(count)) of \(grouped(compared)) replies")
        for (name, first) in sortedDifferences {
            text.append("  \(grouped(first.count)) x \(name), first in line \(first.line)")
            if let request = first.request { text.append("      request:   \(request)") }
            text += ["      target:    \(first.target)", "      --compare: \(first.other)"]
        }
        return text
    }

    var json: JSON {
        let found = sortedDifferences.map { name, first in
            JSON.members([
                ("command", .text(name)), ("count", .integer(first.count)),
                ("firstLine", .integer(first.line)),
                ("target", .text(first.target)), ("other", .text(first.other)),
                ("request", first.request.map(JSON.text) ?? .null),
            ])
        }
        return .members([
            ("lines", .integer(lines)), ("lastLineCutOff", .flag(isCutOff)),
            ("unreadable", .integer(unreadableCount)),
            ("unreadableLines", .array(unreadableLines.map { .integer($0) })),
            ("scriptCommands", .integer(scriptCommands)),
            ("leftOut", .object(leftOut.mapValues { .integer($0) })),
            ("blockingCutShort", .integer(cutShort)),
            ("replacedClients", .integer(replacedClients)),
            ("missingScriptLine", missingScripts.firstLine.map { .integer($0) } ?? .null),
            ("compared", .integer(compared)), ("differences", .array(found)),
        ])
    }
}
