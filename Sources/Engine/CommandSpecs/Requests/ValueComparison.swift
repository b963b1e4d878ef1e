import Wire

/// How a stored string is compared with an argument.
package enum ValueComparison: Equatable, BitwiseCopyable {
    case equal, unequal, equalDigest, unequalDigest

    /// Nil for a word that names none.
    package init?(_ word: RawSpan) {
        if word.spells("ifeq") {
            self = .equal
        } else if word.spells("ifne") {
            self = .unequal
        } else if word.spells("ifdeq") {
            self = .equalDigest
        } else if word.spells("ifdne") {
            self = .unequalDigest
        } else {
            return nil
        }
    }
}
