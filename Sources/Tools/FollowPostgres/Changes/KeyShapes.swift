/// Which keys a sweep may delete: those that a row could have, by the types of the rule's columns or by what the rule says of them.
/// For `user:{id}` with an integer column that is `user:7`, and not `user:7:cart`. Pure.
///
/// It keeps every type that it has seen, because the cache still has the keys of a column that has been converted or dropped.
struct KeyShapes {
    /// Regular expressions, by `Rule.table` and column.
    private var known: [String: [String: Set<String>]] = [:]

    mutating func learn(from setup: Setup) {
        for (table, source) in setup.sources {
            for (name, values) in source.columnValues {
                if let values { known[table, default: [:]][name, default: []].insert(values) }
            }
        }
    }

    /// Learns the types that an earlier follower saw.
    mutating func learn(from record: CatalogRecord, rules: [Rule]) {
        for rule in rules {
            for name in rule.columns {
                guard let values = record.values(ofTable: rule.table, column: name) else { continue }
                known[rule.table, default: [:]][name, default: []].insert(values)
            }
        }
    }

    /// Nil while the values of one of the rule's columns are unknown.
    func matcher(for rule: Rule) throws -> ((_ key: [UInt8]) -> Bool)? {
        var pieces: [String] = []
        for part in rule.parts {
            switch part {
            case .text(let text): pieces.append(Self.literal(String(decoding: text, as: UTF8.self)))
            case .column(let name, let values):
                guard let choices = values.map({ [$0] }) ?? known[rule.table]?[name]?.sorted() else {
                    return nil
                }
                pieces.append("(?:\(choices.joined(separator: "|")))")
            }
        }
        let regex = try Regex(pieces.joined()).matchingSemantics(.unicodeScalar).dotMatchesNewlines()
        return { String(decoding: $0, as: UTF8.self).wholeMatch(of: regex) != nil }
    }

    /// The regular expression for the text form of a type; nil if that could be taken for any other part of a key.
    /// - Parameter labels: those of an enum.
    static func values(ofType name: String, labels: [String] = []) -> String? {
        guard labels.isEmpty else { return labels.map(literal).joined(separator: "|") }
        return valuesByType[name]
    }

    /// A word without spaces for a result of `values(ofType:labels:)`: the type's name, or the escaped labels.
    static func abbreviation(of values: String) -> String {
        valuesByType.first { $0.value == values }?.key ?? values
    }

    /// Nil if the word is no abbreviation.
    static func values(abbreviated word: String) -> String? {
        if let values = valuesByType[word] { return values }
        let isLabels = word.split(separator: "|").allSatisfy { label in
            let scalars = label.split { #"\u{}"#.contains($0) }.compactMap {
                UInt32($0, radix: 16).flatMap(Unicode.Scalar.init)
            }
            return literal(String(String.UnicodeScalarView(scalars))) == label
        }
        return isLabels ? word : nil
    }

    private static let valuesByType = [
        "int2": integers(of: Int16.self),
        "int4": integers(of: Int32.self),
        "int8": integers(of: Int64.self),
        "numeric": #"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?|NaN|-?Infinity"#,
        "bool": "t|f",
        "uuid": "[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}",
        "date":
            "(?:[1-9][0-9]{0,2})?[0-9]{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12][0-9]|3[01])(?: BC)?|-?infinity",
    ]

    /// A number with as many digits as the largest equals that up to some digit, and is smaller there.
    private static func integers<Number: FixedWidthInteger>(of type: Number.Type) -> String {
        let digits = String(Number.max).compactMap(\.wholeNumberValue)
        var choices = ["[1-9][0-9]{0,\(digits.count - 2)}", String(Number.max)]
        for (place, digit) in digits.enumerated() where digit > 0 {
            let same = digits[..<place].map { String($0) }.joined()
            choices.append("\(same)[\(place == 0 ? 1 : 0)-\(digit - 1)][0-9]{\(digits.count - place - 1)}")
        }
        return "-?(?:\(choices.joined(separator: "|")))|0|\(Number.min)"
    }

    private static func literal(_ text: String) -> String {
        text.unicodeScalars.map { "\\u{\(String($0.value, radix: 16))}" }.joined()
    }
}
