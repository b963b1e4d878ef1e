/// Which key or tag depends on the rows of a table: `products=product:{id}`.
package struct Rule: Hashable, Sendable, CustomStringConvertible {
    package enum Kind: String, Sendable { case key, tag }

    enum Part: Hashable {
        case text([UInt8])
        /// `values` is the regular expression of `{name:values}`.
        case column(String, values: String? = nil)
    }

    let kind: Kind
    /// As SQL would name it: with a schema or double quotes where they are needed.
    let table: String
    let parts: [Part]
    package let description: String

    /// Reads `TABLE=TEMPLATE`. In the template, `{name}` is a column, `{name:regex}` also says what its values look like, and `{{` and
    /// `}}` are literal braces.
    package init(_ kind: Kind, _ text: String) throws(FollowError) {
        let sides = try RuleText(text)
        guard let parts = Self.parts(of: Array(sides.template.utf8)[...]) else {
            throw FollowError("'\(text)' has a stray brace: write {column}, or {{ and }} for literal braces")
        }
        (self.kind, self.parts, table) = (kind, parts, sides.table)
        description = "\(kind.rawValue) \(sides.table)=\(sides.template)"
        for case .column(let name, let values?) in parts {
            guard !values.replacing(#/\\.|\[(?:\\.|[^\]])*\]/#, with: "").contains(where: "^$".contains)
            else {
                throw FollowError("'\(text)': an expression covers the whole value, so leave out ^ and $")
            }
            do { _ = try Regex(values) } catch {
                throw FollowError(
                    "'\(text)': what follows '\(name):' is no regular expression, such as [^:]+ or .* (\(error))"
                )
            }
        }
        guard kind == .tag || parts.count > columns.count else {
            throw FollowError("'\(text)' matches every key of the cache: add a prefix, such as product:{id}")
        }
    }

    private static func parts(of template: ArraySlice<UInt8>) -> [Part]? {
        let (open, close) = (UInt8(ascii: "{"), UInt8(ascii: "}"))
        var (rest, text, parts) = (template, [UInt8](), [Part]())
        while let byte = rest.popFirst() {
            if byte != open && byte != close {
                text.append(byte)
            } else if rest.first == byte {
                text.append(rest.removeFirst())
            } else {
                // A regular expression may have pairs of braces.
                var depth = 0
                let inner = rest.prefix {
                    depth += $0 == open ? 1 : $0 == close ? -1 : 0
                    return depth >= 0
                }
                rest = rest.dropFirst(inner.count)
                let sides = String(decoding: inner, as: UTF8.self).split(
                    separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
                guard byte == open, !sides.contains(where: \.isEmpty), !sides[0].contains("{"),
                    rest.popFirst() == close
                else { return nil }
                if !text.isEmpty { parts.append(.text(exchange(&text, with: []))) }
                parts.append(
                    .column(
                        String(sides[0].trimmed),
                        values: sides.dropFirst().first.map { unanchored($0.trimmed) }))
            }
        }
        return text.isEmpty ? parts : parts + [.text(text)]
    }

    /// An expression always covers a whole value. Amid a name, these anchors would match nothing.
    private static func unanchored(_ expression: Substring) -> String {
        let rest = expression.trimmingPrefix("^")
        return String(rest.hasSuffix("$") && !rest.hasSuffix("\\$") ? rest.dropLast() : rest)
    }

    var columns: [String] { parts.compactMap { if case .column(let name, _) = $0 { name } else { nil } } }

    /// The name for these values of `columns`.
    func name(_ values: [ArraySlice<UInt8>]) -> [UInt8] {
        var (name, values) = ([UInt8](), values[...])
        for part in parts {
            if case .text(let text) = part { name += text } else { name += values.removeFirst() }
        }
        return name
    }

    /// The text before the first column.
    var prefix: [UInt8] { if case .text(let text)? = parts.first { text } else { [] } }

    /// A glob pattern that matches every name of the rule, and others: see `KeyShapes`.
    var pattern: [UInt8] {
        parts.flatMap { part -> [UInt8] in
            guard case .text(let text) = part else { return [UInt8(ascii: "*")] }
            return text.flatMap { #"*?[]\"#.utf8.contains($0) ? [UInt8(ascii: "\\"), $0] : [$0] }
        }
    }
}
