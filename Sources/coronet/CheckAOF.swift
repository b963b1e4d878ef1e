import ArgumentParser
import PersistenceFiles
import Node

/// `coronet check aof MANIFEST|FILE [--fix]`
struct CheckAOFCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "aof", abstract: "Look through an append-only file.",
        discussion: """
            Takes a log's folder, its manifest, or one file. Says what each file holds and where it is damaged. With \
            --fix the files that a start would refuse, or cut, are cut behind their last whole batch before the damage; \
            each stays beside it as it was, under a name ending in .backup. Exits 0 when everything is whole, or has been repaired.
            """)

    @Argument(help: "The folder, its manifest, or a file.") var file: String
    @Flag(help: "Cut what is behind the damage, keeping a copy.") var fix = false

    func run() throws {
        try CheckCommand.perform(fix) { () throws(CheckFailure) in try LogCheck(file) }
    }
}
