import Configuration
import Glibc

/// What a command says to whoever started it, where there is no log.
enum Terminal {
    /// A line on standard output.
    static func say(_ line: String) { write(line, to: 1) }

    /// Overwrites the passwords of the command line where everybody who may list processes could read them.
    static func hideSecrets(alsoAfter options: [String] = []) {
        var isValue = false
        var isRule = false
        for index in 1..<max(1, Int(CommandLine.argc)) {
            // Unsafe: the process's own argument vector, of `argc` strings; only bytes before their ends are changed.
            guard let argument = unsafe CommandLine.unsafeArgv[index] else { continue }
            // Name and value may stand in one argument.
            let name = unsafe String(cString: argument).prefix { $0 != " " && $0 != "=" }
            let isSecret = Directive.isSecret(String(name)) || options.contains(String(name))
            // The rules after `--user` may hold passwords.
            if name.hasPrefix("--") { isRule = options.isEmpty && name == "--user" }
            let start = isValue || isRule && name != "--user" ? 0 : name.utf8.count
            if isValue || isSecret || isRule {
                unsafe memset(argument + start, Int32(UInt8(ascii: "*")), strlen(argument + start))
            }
            let length = unsafe strlen(argument)
            isValue = isSecret && !isValue && length == name.utf8.count
        }
    }

    /// Redraws one line on a terminal, and prints a line every two seconds elsewhere. After a line that is marked as the last, a new
    /// one begins.
    static func progressPrinter(redraws: Bool = true) -> (String, Bool) -> Void {
        let isTerminal = redraws && isatty(1) == 1
        var next: ContinuousClock.Instant?
        var shown = ""
        return { line, isLast in
            if !isLast, let next, ContinuousClock.now < next { return }
            if line != shown { say(isTerminal && next != nil ? "\u{1B}[A\u{1B}[2K" + line : line) }
            shown = isLast ? "" : line
            next = isLast ? nil : ContinuousClock.now + .milliseconds(isTerminal ? 100 : 2000)
        }
    }

    /// Never freed, since the signal handler may be reading it.
    nonisolated(unsafe) private static var lastWords: UnsafeMutablePointer<CChar>?

    /// Has SIGINT and SIGTERM write this to standard error before they end the process.
    static func sayOnInterrupt(_ text: String, signals: [Int32] = [SIGINT, SIGTERM]) {
        // Unsafe: the pointer is replaced by one store, and the handler makes only calls that a handler may.
        unsafe lastWords = strdup("\n\(text)\n")
        for number in signals {
            signal(number) { number in
                if let words = unsafe Terminal.lastWords { _ = unsafe Glibc.write(2, words, strlen(words)) }
                signal(number, SIG_DFL)
                raise(number)
            }
        }
    }

    /// One line on standard error; exit 1.
    static func fail(_ line: String) -> Never {
        write("coronet: \(line)", to: 2)
        Glibc.exit(1)
    }

    private static func write(_ line: String, to file: Int32) {
        var rest = Array((line + "\n").utf8)[...]
        while !rest.isEmpty {
            // Safe: write reads the bytes of the slice during the call only.
            let count = unsafe rest.withUnsafeBytes { unsafe Glibc.write(file, $0.baseAddress, $0.count) }
            if count > 0 { rest = rest.dropFirst(count) } else if errno != EINTR { return }
        }
    }
}
