import ArgumentParser
import Persistence

/// `coronet check`: looks at the files that a node leaves behind, while no node uses them.
struct CheckCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Check and repair the data files of a stopped node.",
        subcommands: [CheckRDBCommand.self, CheckAOFCommand.self])
}

/// `coronet check rdb FILE [--fix]`
struct CheckRDBCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rdb", abstract: "Check an RDB snapshot.",
        discussion: """
            Reports the contents of the file and the offset of any damage. --fix rewrites the file with its valid \
            entries and keeps the original beside it. Exit status: 0 if the file is valid or was repaired, 1 \
            otherwise.
            """)

    @Argument(help: "The RDB file.") var file: String
    @Flag(help: "Rewrite the file with its valid entries, keeping a backup.") var fix = false

    func run() throws {
        try CheckCommand.perform(fix) { () throws(CheckFailure) in try SnapshotCheck(file) }
    }
}

extension CheckCommand {
    /// Says what a check finds, or repairs it. Exit 1 when it has found damage and left it, when no node of this version
    /// starts with the file all the same, or when it could not look.
    static func perform<Check: FileCheck>(
        _ fix: Bool, _ open: () throws(CheckFailure) -> Check
    ) throws {
        let check: Check
        do throws(CheckFailure) {
            check = try open()
            for line in check.lines { Terminal.say(line) }
            if fix { for line in try check.fix() { Terminal.say(line) } }
        } catch {
            Terminal.fail("\(error)")
        }
        let isDamaged = !fix && !check.isWhole
        if isDamaged { Terminal.say(check.remedy) }
        if let obstacle = check.obstacle { Terminal.say(obstacle) }
        if isDamaged || check.obstacle != nil { throw ExitCode(1) }
    }
}
