import Wire

/// What a replay of MONITOR's output is told, beside the options that name the target.
package struct ReplayOptions: Sendable {
    package static var connectionsByDefault: Int { 1000 }

    /// `-` for the standard input.
    package var path: String
    /// A factor on the recorded times; nil for as fast as the servers answer.
    package var speed: Double? = 1
    /// The server whose replies are compared with the target's.
    package var compared: NodeAddress?
    /// The report may quote requests and replies.
    package var showsValues = false

    package init(path: String) { self.path = path }
}

extension BenchOptions {
    /// Whether requests are due at times that do not depend on the replies.
    var isOpenLoop: Bool { rate != nil || replay?.speed != nil }
}
