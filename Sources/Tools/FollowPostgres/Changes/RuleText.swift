/// The two sides of a rule as somebody typed it, without padding, quotes and a trailing comment.
///
/// A template that is misread names keys that do not exist, and nothing would ever say so. So what has two readings is refused.
struct RuleText {
    let table: String
    let template: String
    /// A template in quotes is meant exactly as it stands.
    let isQuoted: Bool

    init(_ text: String) throws(FollowError) {
        var rest = text.trimmed
        // Quotes around the whole rule, as in a shell. In `"Sales".orders=...` they close before the equals sign.
        if let (inner, after) = rest.quoted, inner.contains("="), after.isComment { rest = inner.trimmed }
        let sides = rest.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let notARule = FollowError(
            "'\(text)' is not a rule: expected TABLE=TEMPLATE, such as products=product:{id}")
        guard sides.count == 2, !text.utf8.contains(0) else { throw notARule }
        table = String(sides[0].trimmed)
        let right = sides[1]
        isQuoted = right.trimmed.first == "\"" || right.trimmed.first == "'"
        if isQuoted {
            guard let (inner, after) = right.trimmed.quoted, after.isComment else {
                throw FollowError("'\(text)': the quotes must enclose the whole template")
            }
            template = String(inner)
        } else {
            let comment = zip(right.indices, right.dropFirst()).first { right[$0].isWhitespace && $1 == "#" }
            template = String(right[..<(comment?.0 ?? right.endIndex)].trimmed)
        }
        guard !table.isEmpty, !template.isEmpty else { throw notARule }
    }

    /// Why a template without quotes probably does not say what was meant.
    static func doubt(about parts: [Rule.Part]) -> String? {
        // Each column becomes a zero, which no template contains.
        let shape = parts.map { part -> String in
            if case .text(let text) = part { String(decoding: text, as: UTF8.self) } else { "\0" }
        }.joined().unicodeScalars
        let pairs = Array(zip(shape, shape.dropFirst()))
        let invisible: [Unicode.GeneralCategory] = [.format, .control]
        let doubts: [(applies: Bool, text: String)] = [
            (
                shape.contains { $0.properties.isWhitespace },
                "a space (a line has one rule, and comments start with #)"
            ),
            (shape.contains { "\"'`“”„‘’«»".unicodeScalars.contains($0) }, "a stray or typographic quote"),
            (
                shape.contains { $0 != "\0" && invisible.contains($0.properties.generalCategory) },
                "an invisible character"
            ),
            ([";", ",", "\\"].contains(shape.last), "punctuation at its end"),
            (["=", ">"].contains(shape.first), "more than = before it"),
            (
                pairs.contains { $0 == "$" && $1 == "\0" || $0 == ":" && $1 == "#" }
                    || !shape.contains("\0") && shape.contains { "<%*${".unicodeScalars.contains($0) },
                "a placeholder that is not written as {column}"
            ),
        ]
        return doubts.first { $0.applies }?.text
    }
}

extension Rule {
    /// Reads a rules file in UTF-8, or in UTF-16 with a byte order mark.
    package static func parse(fileBytes bytes: [UInt8]) throws(FollowError) -> [Rule] {
        guard bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) else {
            return try parse(file: String(decoding: bytes, as: UTF8.self))
        }
        let high = bytes[0] == 0xFE ? 0 : 1
        let units = stride(from: 0, to: bytes.count, by: 2).map { (index: Int) -> UInt16 in
            guard index + 1 < bytes.count else { return 0xFFFD }
            return UInt16(bytes[index + high]) << 8 | UInt16(bytes[index + 1 - high])
        }
        return try parse(file: String(decoding: units, as: UTF16.self))
    }

    /// Reads lines of `key RULE` or `tag RULE`, empty lines, and comments that start with `#`.
    package static func parse(file text: String) throws(FollowError) -> [Rule] {
        var rules: [Rule] = []
        let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        for (index, line) in lines.enumerated() {
            // Files that were joined have a byte order mark in the middle.
            let rest = line.drop { $0 == "\u{FEFF}" }.trimmed
            if rest.isComment { continue }
            do throws(FollowError) {
                guard !rest.unicodeScalars.contains(where: { $0 == "\u{FFFD}" || $0 == "\0" }) else {
                    throw FollowError("this is not UTF-8; save the file in that encoding")
                }
                let word = rest.prefix { !$0.isWhitespace }
                guard let kind = Kind(rawValue: word.lowercased()) else {
                    throw FollowError("expected 'key TABLE=TEMPLATE' or 'tag TABLE=TEMPLATE'")
                }
                let source = String(rest.dropFirst(word.count).trimmed)
                let rule = try Rule(kind, source)
                if try !RuleText(source).isQuoted, let doubt = RuleText.doubt(about: rule.parts) {
                    throw FollowError(
                        "the template of '\(source)' has \(doubt). If the name really has it, put the template in double quotes."
                    )
                }
                rules.append(rule)
            } catch {
                throw FollowError("line \(index + 1): \(error)")
            }
        }
        return rules
    }
}

extension StringProtocol where SubSequence == Substring {
    var trimmed: Substring {
        var rest = drop(while: \.isWhitespace)
        while rest.last?.isWhitespace == true { rest.removeLast() }
        return rest
    }
}

extension Substring {
    /// Also true if there is nothing.
    fileprivate var isComment: Bool { trimmed.isEmpty || trimmed.first == "#" }

    /// What stands between the quote at the start and the next one of its kind, and what follows.
    fileprivate var quoted: (Substring, Substring)? {
        guard let quote = first, quote == "\"" || quote == "'", let end = dropFirst().firstIndex(of: quote)
        else { return nil }
        return (self[..<end].dropFirst(), self[end...].dropFirst())
    }
}
