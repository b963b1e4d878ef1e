/// What `coronet node --describe` prints: the command line and every directive as one JSON object, for programs. The
/// manual pages, the completions of shells and the example configuration are made from it.
///
///     {"switches":[{"name","help"}],
///      "directives":[{"name","alias","group","help","default","value","values","change","standing","reason"}]}
package enum DirectiveDescription {
    /// The whole object, on many lines, without the last newline.
    package static var json: String {
        let switches = CommandLineOptions.Switch.allCases.map { one in
            JSON.members([("name", .text(one.rawValue)), ("help", .text(one.help))]).encoded
        }
        let directives = Directive.Group.allCases.flatMap { group in
            Directive.all.filter { $0.group == group }.map(describe)
        }
        return #"{"switches":["# + "\n" + switches.joined(separator: ",\n") + "\n],\n"
            + #""directives":["# + "\n" + directives.joined(separator: ",\n") + "\n]}"
    }

    private static func describe(_ directive: Directive) -> String {
        JSON.members([
            ("name", .text(directive.name)), ("alias", directive.alias.map(JSON.text) ?? .null),
            ("group", .text(directive.group.rawValue)), ("help", .text(directive.help)),
            ("default", .text(directive.shownDefault)), ("value", .text(directive.valueWord)),
            ("values", .texts(directive.kind.words)), ("change", .text(directive.change.word)),
            ("standing", .text(directive.standing.word)),
            ("reason", directive.standing.reason.map(JSON.text) ?? .null),
        ]).encoded
    }
}

extension Directive {
    /// What stands for its value in help and in the manual.
    var valueWord: String {
        if case .keyGroups = kind { return kind.word }
        return name == "region-peer" ? "name host port" : accumulates ? "prefix ..." : kind.word
    }

    /// The default as a person would write it: bytes with their unit.
    var shownDefault: String {
        guard case .memory = kind else { return defaultText }
        return UInt64(defaultText).map(MemoryText.shortest) ?? defaultText
    }
}

extension Directive.Kind {
    /// What stands for a value in a synopsis.
    package var word: String {
        switch self {
        case .flag: "yes|no"
        case .choice: "word"
        case .integer, .powerOfTwo: "number"
        case .memory: "bytes"
        case .memoryOrPercent: "bytes|percent"
        case .permissions: "mode"
        case .text, .titleTemplate: "text"
        case .fileName, .logName: "name"
        case .hostName: "host"
        case .folder: "folder"
        case .words: "address ..."
        case .someOf: "word ..."
        case .savePoints: "seconds changes"
        case .bufferLimits: "class hard soft seconds"
        case .percentiles: "percentile ..."
        case .keyspaceEvents: "letters"
        case .scores: "number number number"
        case .primary: "host port"
        case .cpuList: "cpus"
        case .keyGroups: "name prefix ..."
        }
    }

    /// The words there are to choose from; none when it is no choice.
    package var words: [String] {
        switch self {
        case .flag: ["yes", "no"]
        case .choice(let words), .someOf(let words): words
        default: []
        }
    }
}

extension Directive.Change {
    /// In a word.
    package var word: String {
        switch self {
        case .live: "live"
        case .atStart, .afterRestart: "start"
        case .guarded: "guarded"
        }
    }
}

extension Directive.Standing {
    /// In a word.
    package var word: String {
        switch self {
        case .honoured: "honoured"
        case .accepted: "accepted"
        case .refused: "refused"
        }
    }

    /// Why it has no effect.
    package var reason: String? {
        switch self {
        case .honoured: nil
        case .accepted(let reason), .refused(let reason): reason
        }
    }
}
