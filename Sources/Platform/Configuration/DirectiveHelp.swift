/// What `coronet node --help` prints: every directive that has an effect, under its heading, with its default.
package enum DirectiveHelp {
    private static var usage: [String] {
        let lines = [
            "usage: coronet node [redis.conf | -] [--directive value ...]",
            "",
            "Runs a cache node. The configuration file has redis.conf's syntax; '-' reads it from standard input.",
            "Every directive may also be given as --directive value ..., which overrides the file.",
            "",
        ]
        return lines
            + CommandLineOptions.Switch.allCases.map { padded("  --\($0.rawValue)", to: 19) + $0.help }
    }

    /// What `-h` prints. It fits a screen.
    package static var summary: String {
        let examples = """

            Examples:
              A cache of 4 GB that writes no files:
                coronet node --maxmemory 4gb --maxmemory-policy allkeys-s3fifo --save ""
              Another port, a password, and every write in a log:
                coronet node --port 6390 --requirepass secret --appendonly yes
              Two cores, for Memcached clients too:
                coronet node --cpus 0-1 --memcached-port 11211
              The configuration of a Redis server, tried without starting:
                coronet node redis.conf --check-config
            """
        return (usage + [examples]).joined(separator: "\n")
    }

    /// The whole text, without the last newline.
    package static var text: String {
        var lines = usage
        lines += [
            "",
            "Each directive is shown with its values and [default]; * means that CONFIG SET can change it.",
        ]
        for group in Directive.Group.allCases {
            let members = Directive.all.filter { $0.group == group && $0.standing == .honoured }
            guard !members.isEmpty else { continue }
            lines += ["", "\(group.rawValue):"]
            lines += members.flatMap(entry)
        }
        lines += ["", "Ignored directives (validated and shown by CONFIG GET, but without effect):"]
        lines += wrapped(
            Directive.all.filter { $0.standing.word == "accepted" }.map(\.name).joined(separator: " "),
            indent: 2)
        lines += ["", "Refused directives (any value but the default is an error):"]
        for directive in Directive.all {
            guard case .refused(let reason) = directive.standing else { continue }
            lines += ["  \(directive.name)"] + wrapped(reason, indent: 6)
        }
        return lines.joined(separator: "\n")
    }

    private static func entry(_ directive: Directive) -> [String] {
        let shown = directive.shownDefault.isEmpty ? "\"\"" : directive.shownDefault
        let mark = directive.change == .live ? " *" : ""
        return wrapped(
            "\(directive.name) \(values(directive.kind, placeholder: directive.valueWord)) [\(shown)]\(mark)",
            indent: 2)
            + wrapped(directive.help, indent: 6)
    }

    /// The allowed values: every choice, a range that is narrow enough to matter, or a placeholder.
    private static func values(_ kind: Directive.Kind, placeholder: String) -> String {
        switch kind {
        case .integer(let range, _) where range.upperBound < Int64(Int32.max):
            "<\(range.lowerBound)..\(range.upperBound)>"
        case .powerOfTwo(let range): "<power of two, \(range.lowerBound)..\(range.upperBound)>"
        default: kind.words.isEmpty ? "<\(placeholder)>" : kind.words.joined(separator: " | ")
        }
    }

    private static func padded(_ text: String, to width: Int) -> String {
        text + String(repeating: " ", count: max(1, width - text.utf8.count))
    }

    private static func wrapped(_ text: String, indent: Int) -> [String] {
        let margin = String(repeating: " ", count: indent - 1)
        var lines: [String] = []
        var line = margin
        for word in text.split(separator: " ") {
            if line.utf8.count + word.utf8.count > 98 {
                lines.append(line)
                line = margin
            }
            line += " \(word)"
        }
        return lines + [line]
    }
}
