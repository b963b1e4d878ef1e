import Wire

/// How far two right servers agree on the reply to a command. Of an error, only the code counts.
enum ReplyRule {
    case exact
    /// The elements come in any order, `width` of them at a time.
    case unordered(width: Int)
    /// It shows a key that chance or a clock has changed: only the types and the lengths of arrays count.
    case shape
    /// It has a random pick, a cursor or a time: only its type counts, and a negative number such as TTL's.
    case kind
    /// Of an EXEC: one rule for each command.
    case each([ReplyRule])

    func accepts(_ left: Reply, _ right: Reply) -> Bool {
        if let code = left.errorCode { return code == right.errorCode }
        guard left.typeName == right.typeName else { return false }
        guard let ours = left.members, let theirs = right.members else {
            switch (self, left, right) {
            case (.kind, .integer(let one), .integer(let other)): return min(one, 0) == min(other, 0)
            case (.kind, _, _), (.shape, _, _): return true
            default: return left == right || left.sortKey == right.sortKey
            }
        }
        if case .kind = self { return true }
        guard ours.count == theirs.count else { return false }
        switch (self, left) {
        case (.each(let rules), _) where rules.count == ours.count:
            return ours.indices.allSatisfy { rules[$0].accepts(ours[$0], theirs[$0]) }
        case (.shape, _): return zip(ours, theirs).allSatisfy(accepts)
        case (_, .map): return Self.sorted(ours, width: 2) == Self.sorted(theirs, width: 2)
        case (_, .set): return Self.sorted(ours, width: 1) == Self.sorted(theirs, width: 1)
        case (.unordered(let width), _):
            return Self.sorted(ours, width: width) == Self.sorted(theirs, width: width)
        default: return zip(ours, theirs).allSatisfy(ReplyRule.exact.accepts)
        }
    }

    private static func sorted(_ elements: [Reply], width: Int) -> [[UInt8]] {
        stride(from: 0, to: elements.count, by: width)
            .map { Reply.array(Array(elements[$0...].prefix(width))).sortKey }
            .sorted { $0.lexicographicallyPrecedes($1) }
    }
}

extension Reply {
    fileprivate var errorCode: [UInt8]? {
        if case .error(let text) = self { Array(text.prefix { $0 != 0x20 }) } else { nil }
    }

    fileprivate var members: [Reply]? {
        switch self {
        case .array(let elements), .set(let elements), .push(let elements): elements
        case .map(let pairs): pairs.flatMap { [$0.key, $0.value] }
        case .attributed(_, let reply): reply.members
        default: nil
        }
    }

    fileprivate var typeName: String {
        switch self {
        case .status: "status"
        case .error: "error"
        case .integer, .bigNumber: "integer"
        case .bulk, .verbatim: "string"
        case .null: "null"
        case .boolean: "boolean"
        case .double: "double"
        case .array, .push: "array"
        case .map: "map"
        case .set: "set"
        case .attributed(_, let reply): reply.typeName
        }
    }

    /// Bytes that are equal only for equal replies.
    fileprivate var sortKey: [UInt8] {
        let body: [UInt8] =
            switch self {
            case .status(let text), .error(let text), .bulk(let text), .bigNumber(let text),
                .verbatim(_, let text):
                text
            case .integer(let number): Array("\(number)".utf8)
            case .double(let number): Array("\(number)".utf8)
            case .boolean(let isTrue): [isTrue ? 1 : 0]
            case .attributed(_, let reply): reply.sortKey
            default: (members ?? []).flatMap(\.sortKey)
            }
        return Array("\(typeName)\(body.count):".utf8) + body
    }

    /// For a report. Without `showsValues` it has nothing of the users' data.
    func summary(showsValues: Bool, isFromScript: Bool) -> String {
        if let members {
            guard showsValues else { return "\(typeName) of \(members.count)" }
            let shown = members.prefix(20).map { $0.summary(showsValues: true, isFromScript: false) }
            return "[\(shown.joined(separator: ", ").prefix(1000))\(members.count > 20 ? ", ..." : "")]"
        }
        switch self {
        case .error(let text):
            return "error \(Self.errorKind(text, showsValues: showsValues, isFromScript: isFromScript))"
        case .status(let text), .bulk(let text), .bigNumber(let text), .verbatim(_, let text):
            return showsValues ? Self.quoted(text) : "\(typeName) of \(text.count) bytes"
        case .integer(let number) where showsValues: return "\(number)"
        case .double(let number) where showsValues: return "\(number)"
        case .boolean(let isTrue) where showsValues: return "\(isTrue)"
        default: return typeName
        }
    }

    /// The start of a value, with its control characters escaped.
    static func quoted(_ bytes: [UInt8]) -> String {
        String(decoding: bytes.prefix(200), as: UTF8.self).debugDescription + (bytes.count > 200 ? "..." : "")
    }

    /// An error's words before it may quote an argument. A script can put anything behind the code, or in its place.
    static func errorKind(_ text: [UInt8], showsValues: Bool, isFromScript: Bool) -> String {
        guard !showsValues else {
            return String(decoding: text.prefix(200).prefix { $0 >= 0x20 }, as: UTF8.self)
        }
        let start = text.prefix(200).prefix { $0 == 0x20 || $0 == 0x2D || (0x61...0x7A).contains($0 | 0x20) }
        let words = String(decoding: start, as: UTF8.self).split(separator: " ")
        guard isFromScript else {
            // Some end with an argument that is not quoted.
            let last = words.dropFirst(2).firstIndex { $0 == "option" || $0 == "argument" }
            return words.prefix(last.map { $0 + 1 } ?? .max).joined(separator: " ")
        }
        guard let code = words.first, code.count <= 16, code.allSatisfy(\.isUppercase) else {
            return "(the script's own)"
        }
        return String(code)
    }
}
