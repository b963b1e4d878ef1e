import Durability

/// From what a file, a command line or `CONFIG SET` gives to the text that is kept; or to a complaint.
///
/// The complaints are worded as redis-server 7.0.15 words them, since clients' tests compare them.

/// Why a value was not taken.
package struct Complaint: Error, Equatable, Sendable {
    /// The sentence, without the directive's name.
    package let text: String

    package init(_ text: String) { self.text = text }

    static let wordCount = Complaint("wrong number of arguments")
    static let notANumber = Complaint("argument couldn't be parsed into an integer")
}

extension Directive {
    /// The text to keep for the words given.
    ///
    /// - Parameters:
    ///   - words: What stands after the name. A kind that takes several words also takes them in one, separated
    ///     by spaces (`CONFIG SET save "900 1"`).
    ///   - current: The text it had: buffer limits replace only the classes named.
    ///   - adding: Whether save points and prefixes add to `current`, as later lines of one file do.
    package func read(_ words: [String], current: String, adding: Bool = false) throws(Complaint) -> String {
        // A prefix may be quoted.
        if case .keyGroups = kind { return try KeyGroupText.read(words, after: adding ? current : "") }
        if kind.takesSeveralWords {
            let words = words.count == 1 ? Directive.separated(words[0]) : words
            return try readSeveral(words, current: current, adding: adding)
        }
        guard words.count == 1 else { throw .wordCount }
        return try readOne(words[0])
    }

    private static func separated(_ text: String) -> [String] {
        text.isEmpty ? [] : text.split(separator: " ", omittingEmptySubsequences: false).map(String.init)
    }

    private func readOne(_ word: String) throws(Complaint) -> String {
        switch kind {
        case .flag:
            let flag = word.lowercased()
            // Valkey has given two flags more values.
            if name == "rdbcompression", ["lzf", "lz4", "zstd"].contains(flag) { return "yes" }
            if name == "cluster-replica-no-failover", flag == "if-empty" {
                throw Complaint("if-empty is not supported; with yes, no replica is elected by itself")
            }
            guard flag == "yes" || flag == "no" else { throw Complaint("argument must be 'yes' or 'no'") }
            return flag
        case .choice(let choices):
            guard let choice = choices.first(where: { $0.lowercased() == word.lowercased() }) else {
                throw Complaint(
                    "argument(s) must be one of the following: " + choices.joined(separator: ", "))
            }
            return choice
        case .integer(let range, let clamp):
            guard let number = Directive.integer(word) else { throw .notANumber }
            guard range.contains(number) else { throw Directive.outside(range) }
            return String(clamp.map { min(max(number, $0.lowerBound), $0.upperBound) } ?? number)
        case .powerOfTwo(let range):
            guard let number = Directive.integer(word) else { throw .notANumber }
            guard range.contains(number) else { throw Directive.outside(range) }
            guard number & (number - 1) == 0 else { throw Complaint("argument must be a power of two") }
            return String(number)
        case .memory(let range, let floor):
            guard let bytes = MemoryText.parse(word) else {
                throw Complaint("argument must be a memory value")
            }
            guard range.contains(bytes) else { throw Directive.outside(range) }
            return String(max(bytes, floor))
        case .memoryOrPercent:
            return try Directive.memoryOrPercent(word)
        case .permissions:
            guard let mode = Int(word, radix: 8), word.first != "+" else {
                throw Complaint("argument couldn't be parsed as an octal number")
            }
            guard (0...0o777).contains(mode) else {
                throw Complaint("argument must be between 0 and 777 inclusive")
            }
            return String(mode, radix: 8)
        case .fileName, .logName:
            guard !word.isEmpty || name == "dbfilename" else { throw Complaint("\(name) can't be empty") }
            // By its bytes: with an accent behind it the slash is another character, and still a slash to the system.
            guard !word.utf8.contains(UInt8(ascii: "/")) else {
                throw Complaint("\(name) can't be a path, just a filename")
            }
            if case .logName = kind, !LogNames(stem: word).fitManifest {
                throw Complaint("\(name) is too long for the log's manifest")
            }
            return word
        case .hostName:
            guard word.utf8.count <= 255 else {
                throw Complaint("Hostnames must be less than 256 characters")
            }
            guard word.utf8.allSatisfy(Directive.isHostNameByte) else {
                throw Complaint("Hostnames may only contain alphanumeric characters, hyphens or dots")
            }
            return word
        case .keyspaceEvents:
            return try Directive.keyspaceEvents(word)
        case .cpuList:
            guard let cpus = CPUList.parse(word) else {
                throw Complaint("argument must be a list of CPU numbers, like 0-3,8")
            }
            guard cpus.count <= CPUList.coresMax else {
                throw Complaint("a node has at most \(CPUList.coresMax) cores")
            }
            return word
        case .titleTemplate:
            guard Directive.isTitleTemplate(word) else {
                throw Complaint("template format is invalid or contains unknown variables")
            }
            return word
        case .text, .folder:
            return word
        case .words, .someOf, .savePoints, .bufferLimits, .percentiles, .scores, .primary, .keyGroups:
            preconditionFailure("these kinds take several words")
        }
    }

    private func readSeveral(_ words: [String], current: String, adding: Bool) throws(Complaint) -> String {
        switch kind {
        case .words:
            // As `save ""` does, an empty line takes back the earlier ones.
            if accumulates, words.allSatisfy(\.isEmpty) { return "" }
            return ((accumulates && adding && !current.isEmpty ? [current] : []) + words).joined(
                separator: " ")
        case .someOf(let choices):
            let lower = words.map { $0.lowercased() }
            guard !lower.isEmpty, lower.allSatisfy(choices.contains) else {
                throw Complaint(
                    "argument(s) must be one of the following: \(choices.joined(separator: ", "))")
            }
            // Only the directives of a shutdown have such choices.
            if Set(lower).isSuperset(of: ["save", "nosave"]) {
                throw Complaint("shutdown options SAVE and NOSAVE can't be used simultaneously")
            }
            // The first choice stands for none of the others.
            let chosen = choices.dropFirst().filter(lower.contains)
            return chosen.isEmpty ? choices[0] : chosen.joined(separator: " ")
        case .savePoints: return try Directive.savePoints(words, after: adding ? current : "")
        case .bufferLimits: return try BufferLimits(changing: current, by: words).text
        case .percentiles: return try Directive.percentiles(words)
        case .scores: return try Directive.scores(words)
        case .primary: return try Directive.primary(words)
        default: preconditionFailure("these kinds take one word")
        }
    }

    /// A number as Redis reads it: no sign before a positive one, no leading zeros, no spaces.
    package static func integer(_ text: String) -> Int64? {
        guard let number = Int64(text), String(number) == text else { return nil }
        return number
    }

    /// A number in a list, which Redis reads less strictly: no text is 0, there may be a plus sign, zeros or a tab in front, and what is
    /// too large is the largest there is.
    static func lenientInteger(_ text: String) -> Int64? {
        guard !text.isEmpty else { return 0 }
        let number = Substring(text.utf8.drop { $0 == UInt8(ascii: " ") || 9...13 ~= $0 })
        if let value = Int64(number) { return value }
        let isNegative = number.first == "-"
        let digits = number.utf8.dropFirst(isNegative || number.first == "+" ? 1 : 0)
        guard !digits.isEmpty, digits.allSatisfy({ UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 }) else {
            return nil
        }
        return isNegative ? .min : .max
    }

    private static func outside<Number>(_ range: ClosedRange<Number>) -> Complaint {
        Complaint("argument must be between \(range.lowerBound) and \(range.upperBound) inclusive")
    }

    /// Whether a process can be named by it: there is something beside spaces, and every opening brace begins a known name.
    private static func isTitleTemplate(_ text: String) -> Bool {
        let names = ["title", "listen-addr", "server-mode", "port", "tls-port", "unixsocket", "config-file"]
        let parts = text.split(separator: "{", omittingEmptySubsequences: false)
        return text.contains { $0 != " " }
            && parts.dropFirst().allSatisfy { part in names.contains { part.hasPrefix($0 + "}") } }
    }

    private static func isHostNameByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."):
            true
        default: false
        }
    }

    private static func memoryOrPercent(_ word: String) throws(Complaint) -> String {
        if word.last == "%" {
            guard let percent = integer(String(word.dropLast())), percent >= 0 else {
                throw Complaint("argument must be a memory or percent value")
            }
            guard percent <= 100 else { throw Complaint("percentage argument must be less or equal to 100") }
            return percent == 0 ? "0" : "\(percent)%"
        }
        guard let bytes = MemoryText.parse(word) else {
            throw Complaint("argument must be a memory or percent value")
        }
        // Redis keeps percents as numbers below zero, and takes bytes beyond 63 bits for such.
        guard bytes <= UInt64(Int64.max) else {
            throw Complaint("percentage argument must be less or equal to 100")
        }
        return String(bytes)
    }
}
