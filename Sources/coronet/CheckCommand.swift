import ArgumentParser
import PersistenceFiles
import Node

/// `coronet check`: looks at the files that a node leaves behind, while no node uses them.
struct CheckCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Look at the files of a stopped node, and repair them.",
        subcommands: [CheckRDBCommand.self, CheckAOFCommand.self])
}

/// `coronet check rdb FILE [--fix]`
struct CheckRDBCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rdb", abstract: "Look through a snapshot file.",
        discussion: """
            Says what the file holds and where it is damaged. With --fix, what is whole takes its place; the file as it was \
            stays beside it. Exits 0 when the file is whole, or has been repaired.
            """)

    @Argument(help: "The file.") var file: String
    @Flag(help: "Keep what is whole.") var fix = false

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
