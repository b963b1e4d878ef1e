extension CoreState {
    /// Whether a connection's user may see the name of a key in `HOTKEYS`, an announcement or an invalidation.
    func mayReveal(_ key: [UInt8], to index: Int) -> Bool {
        connections[index].flags.contains(.authenticated)
    }
}
