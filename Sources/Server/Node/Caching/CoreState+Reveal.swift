import Access
import Wire

extension CoreState {
    /// Whether a connection may learn the name of a key.
    func mayReveal(_ key: [UInt8], to index: Int) -> Bool {
        let flags = connections[index].flags
        return flags.contains(.authenticated)
            && (!flags.contains(.restricted) || user(of: index).mayRead(key: key.span.raw))
    }
}
