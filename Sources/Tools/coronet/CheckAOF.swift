import ArgumentParser
import Persistence

/// `coronet check aof MANIFEST|FILE [--fix]`
struct CheckAOFCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "aof", abstract: "Check an append-only file (AOF).",
        discussion: """
            Reports the contents of each file and the offset of any damage, then loads them as a node would. \
            --fix truncates a damaged file after \
            its last valid batch and keeps the original under a name ending in .backup. Exit status: 0 if the AOF \
            is valid or was repaired, 1 otherwise.
            """)

    @Argument(help: "The AOF directory, its manifest, or one file.") var file: String
    @Flag(help: "Truncate at the damage, keeping a backup.") var fix = false

    func run() throws {
        try CheckCommand.perform(fix) { () throws(CheckFailure) in try LogCheck(file) }
    }
}
