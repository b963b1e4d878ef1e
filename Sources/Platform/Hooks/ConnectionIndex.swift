import Reactor

/// A connection's place in the table of its core. A later connection takes the same place, so only a `ClientID` may be kept for long.
@usableFromInline
package struct ConnectionIndex: Hashable, Sendable {
    @usableFromInline let value: UInt32

    @inlinable package init(_ offset: Int) { value = UInt32(truncatingIfNeeded: offset) }

    /// For arrays that have an element for each connection.
    @inlinable package var offset: Int { Int(value) }
}

extension SocketID {
    @inlinable package var index: ConnectionIndex { ConnectionIndex(Int(slot)) }
}
