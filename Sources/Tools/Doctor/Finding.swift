/// What one check found.
package struct Finding: Equatable, Sendable {
    /// How it stands.
    package enum State: String, Sendable, CaseIterable {
        /// As it should be.
        case ok
        /// A node runs, but slower, or smaller than it was told to be.
        case warn
        /// A node does not start, or will be killed.
        case fail
        /// It cannot be told from here.
        case unknown
    }

    /// The check's name.
    package let name: String
    /// How it stands.
    package let state: State
    /// What was found, with the numbers.
    package let found: String
    /// Why it matters, in a sentence.
    package let why: String
    /// A command line, or what to do where there is none; nil when there is nothing to do.
    package let remedy: String?

    init(name: String, why: String, verdict: Verdict) {
        self.name = name
        self.why = why
        switch verdict {
        case .ok(let found): (state, self.found, remedy) = (.ok, found, nil)
        case .warn(let found, let remedy): (state, self.found, self.remedy) = (.warn, found, remedy)
        case .fail(let found, let remedy): (state, self.found, self.remedy) = (.fail, found, remedy)
        case .unknown(let found): (state, self.found, remedy) = (.unknown, found, nil)
        }
    }
}
