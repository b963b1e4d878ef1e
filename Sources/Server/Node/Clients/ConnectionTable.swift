import BasicContainers
import Bounds
import Hooks

/// The connections of one core. A free place has a connection without a socket.
@usableFromInline package struct ConnectionTable: ~Copyable {
    /// A table of up to so many places is not worth shrinking.
    static var placesKept: Int { Bound.varied(1024, atLeast: 1) }

    @usableFromInline var places = UniqueArray<Connection>()

    @inlinable package subscript(index: ConnectionIndex) -> Connection {
        @inline(__always) _read { yield places[index.offset] }
        @inline(__always) _modify { yield &places[index.offset] }
    }

    @inlinable var count: Int { places.count }
    @inlinable package var indices: some Sequence<ConnectionIndex> {
        (0..<count).lazy.map { ConnectionIndex($0) }
    }
    var byteCount: Int { places.capacity * MemoryLayout<Connection>.stride }

    mutating func makePlace(_ index: ConnectionIndex) {
        while count <= index.offset { places.append(Connection(socket: .none, id: 0, now: 0)) }
    }

    /// Gives up the free places at the end, except those among the first `kept`.
    mutating func trim(keeping kept: Int) {
        while count > kept, places[count - 1].socket == .none { places.removeLast() }
        if places.capacity > 2 * count { places.reallocate(capacity: count) }
    }
}
