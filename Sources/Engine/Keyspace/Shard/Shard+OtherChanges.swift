extension Shard {
    /// Counts a change of saved data that is no key, so that save points see it.
    package mutating func countChangeBesideKeys() { changes &+= 1 }
}
