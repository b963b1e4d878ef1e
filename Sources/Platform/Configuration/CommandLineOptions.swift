/// A node's command line: `[file | -] [--directive value ...]`, with Redis's rules.
///
/// - The file comes before the first directive, switches anywhere; `-h` or `-v` alone is `--help` or `--version`.
/// - `--name` starts a directive; what follows is its values. The first argument after a name is a value even if it
///   starts with `--` (a password may), except after `--save`, where nothing means "never".
/// - Name and value may come in one argument: `"--port 7000"` or `--port=7000`.
package struct CommandLineOptions: Equatable, Sendable {
    /// What the program is asked to do instead of running; written as `--check-config` and so on, without a value.
    package enum Switch: String, Sendable, CaseIterable {
        /// Read the configuration and say what is wrong with it.
        case checkConfig = "check-config"
        /// Print every directive.
        case help
        /// Print the version.
        case version
        /// Print the same as `help` for programs.
        case describe

        /// One line of help.
        package var help: String {
            switch self {
            case .checkConfig: "validate the configuration, list ignored directives, and exit"
            case .version: "print the version and exit"
            case .help: "list every directive and exit; -h is shorter"
            case .describe: "print all directives as JSON and exit"
            }
        }
    }

    package struct Option: Equatable, Sendable {
        package var name: String
        package var values: [String]

        package init(name: String, values: [String]) { (self.name, self.values) = (name, values) }
    }

    package var file: String?
    package var options: [Option] = []
    /// The switches given.
    package var switches: Set<Switch> = []

    /// Takes the arguments apart.
    ///
    /// - Parameter arguments: Without the program's name and the subcommand.
    package init(_ arguments: [String]) throws(ConfigError) {
        if let letter = ["-h": Switch.help, "-v": .version][arguments.first ?? ""], arguments.count == 1 {
            switches = [letter]
            return
        }
        var rest = arguments[...]

        /// Whether the next argument is a value whatever it looks like.
        var needsValue = false
        while let argument = rest.popFirst() {
            if !needsValue, let flag = Switch.allCases.first(where: { argument == "--" + $0.rawValue }) {
                switches.insert(flag)
            } else if !needsValue, let option = Option(joined: argument) {
                options.append(option)
            } else if argument.hasPrefix("--") && !needsValue {
                guard let words = ConfigLine.words(of: Array(argument.utf8.dropFirst(2))),
                    let name = words.first
                else {
                    throw ConfigError(
                        place: "command line",
                        text: "'\(ConfigLine.withoutValue(argument))' names no directive")
                }
                options.append(Option(name: name, values: Array(words.dropFirst())))
                needsValue = words.count == 1
                if name.lowercased() == "save" && needsValue && (rest.first?.hasPrefix("--") ?? true) {
                    options[options.count - 1].values = [""]
                    needsValue = false
                }
            } else if options.isEmpty, file == nil {
                file = argument
            } else {
                guard !options.isEmpty else {
                    throw ConfigError(
                        place: "command line",
                        text:
                            "'\(argument)' is unexpected: give one configuration file, then --directive value"
                    )
                }
                options[options.count - 1].values.append(argument)
                needsValue = false
            }
        }
    }
}

extension CommandLineOptions.Option {
    /// `--name=value`, whose value is taken as a separate argument would be. Nil for any other form.
    fileprivate init?(joined argument: String) {
        let bytes = argument.utf8.dropFirst(2)
        guard argument.hasPrefix("--"), let sign = bytes.firstIndex(of: UInt8(ascii: "=")),
            sign > bytes.startIndex, !bytes[..<sign].contains(where: ConfigLine.isSpace)
        else { return nil }
        self.init(
            name: String(decoding: bytes[..<sign], as: UTF8.self),
            values: [String(decoding: bytes[sign...].dropFirst(), as: UTF8.self)])
    }
}
