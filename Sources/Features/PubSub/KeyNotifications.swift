import Keyspace

/// The messages for keyspace events, made one at a time: for each event the one on its key's channel, then the one on its own.
package struct KeyNotifications: Sequence, IteratorProtocol {
    private var events: IndexingIterator<[KeyEvent]>
    private let classes: KeyEventClasses
    private var second: Publication?

    init(_ events: [KeyEvent], classes: KeyEventClasses) {
        (self.events, self.classes) = (events.makeIterator(), classes)
    }

    package mutating func next() -> Publication? {
        if let message = second.take() { return message }
        guard !classes.isDisjoint(with: [.byKey, .byEvent]), let event = events.next() else { return nil }
        let name = Array("\(event.name)".utf8)
        if classes.contains(.byEvent) {
            second = Publication(
                channel: Array("__keyevent@\(event.database)__:".utf8) + name, payload: event.key)
        }
        guard classes.contains(.byKey) else { return second.take() }
        return Publication(channel: Array("__keyspace@\(event.database)__:".utf8) + event.key, payload: name)
    }
}
