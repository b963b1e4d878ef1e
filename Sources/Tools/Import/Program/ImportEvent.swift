import Configuration

/// What an import tells the operator: a line, and the same for programs.
package struct ImportEvent {
    package let text: String
    package let json: JSON
    /// The next one replaces it.
    package let isProgress: Bool

    init(_ name: String, _ text: String, _ fields: [(String, JSON)] = []) {
        (self.text, isProgress) = (text, name == "progress")
        json = .members([("event", .text(name)), ("message", .text(text))] + fields)
    }
}
