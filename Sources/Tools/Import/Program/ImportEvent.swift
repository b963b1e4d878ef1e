import Configuration

/// What an import tells the operator: a line, and the same for programs.
package struct ImportEvent {
    package let text: String
    package let json: JSON
    package let name: String

    init(_ name: String, _ text: String, _ fields: [(String, JSON)] = []) {
        (self.name, self.text) = (name, text)
        json = .members([("event", .text(name)), ("message", .text(text))] + fields)
    }
}
