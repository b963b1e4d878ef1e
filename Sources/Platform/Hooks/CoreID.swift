/// One core of the node: its place among the cores, 0 to count - 1; not the number of a processor.
@usableFromInline @frozen package struct CoreID: Hashable, Sendable {
    @usableFromInline package let rawValue: UInt16

    @inlinable package init(rawValue: UInt16) { self.rawValue = rawValue }
    @inlinable package init(_ index: Int) { rawValue = UInt16(index) }

    /// The core that does what the node does once: it writes the files and runs the cluster bus.
    @inlinable package static var first: CoreID { CoreID(rawValue: 0) }

    /// For arrays with a place per core.
    @inlinable package var index: Int { Int(rawValue) }

    @inlinable package static func == (one: CoreID, other: CoreID) -> Bool { one.rawValue == other.rawValue }
}
