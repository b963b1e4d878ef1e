/// A look through a file that a stopped node has left behind.
package protocol FileCheck {
    /// Whether there is nothing to repair.
    var isWhole: Bool { get }
    /// What it holds that this version does not support; nil if there is nothing of that kind.
    var obstacle: String? { get }
    /// What a node has to load to show that it starts with the whole file; nil while a running node may change it.
    var trial: TrialLoad? { get }
    /// The last line of the report on a file that is whole and loads.
    var verdict: String { get }
    /// The command that repairs it, and what that does.
    var remedy: String { get }
    /// What was found, for people.
    var lines: [String] { get }
    /// Repairs the file, keeping a copy of it as it was. Answers what was done, for people.
    func fix() throws(CheckFailure) -> [String]
}

/// Why a check or a repair came to nothing.
package struct CheckFailure: Error, CustomStringConvertible {
    package let text: String
    /// A sentence.
    package var description: String { text }
}
