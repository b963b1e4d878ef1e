/// Lines of INFO in their order: how a feature hands its fields to Admin, which does not know the feature.
///
/// A feature has one function for each place in INFO where it has lines. The function takes the feature's reports of all cores.
package struct InfoLines: Equatable, Sendable {
    package struct Line: Equatable, Sendable {
        package let name: String
        package let value: String
    }

    package private(set) var lines: [Line] = []

    package init() {}

    package var isEmpty: Bool { lines.isEmpty }

    /// The value of the first line with this name.
    package subscript(name: String) -> String? { lines.first { $0.name == name }?.value }

    package mutating func field(_ name: String, _ value: some CustomStringConvertible) {
        lines.append(Line(name: name, value: value.description))
    }

    /// Fields of Redis that have no counterpart here.
    package mutating func zeros(_ names: String...) { for name in names { field(name, 0) } }

    package mutating func append(_ other: InfoLines) { lines += other.lines }
}
