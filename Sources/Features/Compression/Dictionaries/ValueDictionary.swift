import Synchronization

/// The dictionary of a key group from one training. Shared by all cores, and freed when none has a value that was made with it.
final class ValueDictionary: Sendable {
    /// From 1, and larger for a later one.
    let number: Int
    let tables: ZstdDictionary
    /// What it made of samples that it was not trained on: compressed bytes for each plain one.
    let ratio: Double
    /// The group had few values then.
    let isProvisional: Bool
    /// Its values should move to the group's newest dictionary.
    let isRetired = Atomic<Bool>(false)
    private let node: NodeDictionaries

    init(number: Int, _ tables: ZstdDictionary, ratio: Double, isProvisional: Bool, in node: NodeDictionaries)
    {
        (self.number, self.tables, self.ratio) = (number, tables, ratio)
        (self.isProvisional, self.node) = (isProvisional, node)
        node.account(for: tables, 1)
    }

    deinit { node.account(for: tables, -1) }
}
