import ArgumentParser
import Configuration
import NodeProgram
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
            Reports the contents of the file and the offset of any damage, then loads it as a node would. \
            --fix rewrites the file with its valid \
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
        var check: Check
        do throws(CheckFailure) {
            check = try open()
            // A repair ends with its own verdict.
            for line in check.lines where !fix || line != "damaged" { Terminal.say(line) }
            if fix {
                for line in try check.fix() { Terminal.say(line) }
                if !check.isWhole { check = try open() }
            }
        } catch {
            Terminal.fail("\(error)")
        }
        if !check.isWhole { Terminal.say(check.remedy) }
        if let obstacle = check.obstacle { Terminal.say(obstacle) }
        guard check.isWhole, check.obstacle == nil else { throw ExitCode(1) }
        guard let trial = check.trial else {
            return Terminal.say("no damage found; not loaded while it is in use")
        }
        switch load(trial) {
        case .loaded(let skipped):
            if skipped > 0 { Terminal.say("commands that fail and are skipped: \(skipped)") }
            Terminal.say(check.verdict)
        case .unfinished(let reason): Terminal.say("no damage found, but not loaded to its end: \(reason)")
        case .refused(let reason):
            Terminal.say("this version of Coronet cannot load it: \(reason)")
            throw ExitCode(1)
        }
    }

    /// Loads with the default settings, and says so if the files need more databases than those have.
    private static func load(_ trial: TrialLoad) -> TrialLoad.Outcome {
        let usual = Settings(SettingsStore()).databases
        let outcome = NodeProgram.load(trial, databases: usual)
        guard case .refused(let reason) = outcome else { return outcome }
        let retried = NodeProgram.load(trial, databases: NodeProgram.databasesMax)
        if case .loaded = retried {
            Terminal.say("a node needs 'databases' above \(usual) for it: \(reason)")
        }
        return retried
    }
}
