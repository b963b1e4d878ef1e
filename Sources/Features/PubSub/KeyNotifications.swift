import Keyspace

/// The messages for keyspace events, made one event at a time: on its key's channel, on its own, then on those that name fields.
package struct KeyNotifications: Sequence, IteratorProtocol {
    private var events: IndexingIterator<[KeyEvent]>
    private let classes: KeyEventClasses
    /// The rest of the current event's messages, last first.
    private var pending: [Publication] = []
    /// How the channels of one database begin, as far as that has been needed.
    private var prefixes: (database: Int, bytes: [(kind: NotificationChannel, bytes: [UInt8])]) = (0, [])

    init(_ events: [KeyEvent], classes: KeyEventClasses) {
        (self.events, self.classes) = (events.makeIterator(), classes)
    }

    package mutating func next() -> Publication? {
        while pending.isEmpty, let event = events.next() {
            addMessages(of: event)
            pending.reverse()
        }
        return pending.popLast()
    }

    private mutating func addMessages(of event: KeyEvent) {
        let (name, key) = (Array(event.name.description.utf8), event.key)
        if classes.contains(.byKey) { add(.keyspace, event, key, name) }
        if classes.contains(.byEvent) { add(.keyevent, event, name, key) }
        guard !event.fields.isEmpty else { return }
        let bar = [UInt8(ascii: "|")]
        let fields = Array(event.fields.map(Self.counted).joined(separator: [UInt8(ascii: ",")]))
        if classes.contains(.fieldsByKey) { add(.subkeyspace, event, key, name + bar + fields) }
        if classes.contains(.fieldsByEvent) {
            add(.subkeyevent, event, name, Self.counted(key) + bar + fields)
        }
        // A line feed in the key would make the channel ambiguous.
        if classes.contains(.byField), !key.contains(10) {
            for field in event.fields { add(.subkeyspaceitem, event, key + [10] + field, name) }
        }
        if classes.contains(.fieldsByEventAndKey) { add(.subkeyspaceevent, event, name + bar + key, fields) }
    }

    private mutating func add(
        _ kind: NotificationChannel, _ event: KeyEvent, _ subject: [UInt8], _ payload: [UInt8]
    ) {
        if prefixes.database != event.database { prefixes = (event.database, []) }
        let known = prefixes.bytes.first { $0.kind == kind }?.bytes
        let prefix = known ?? kind.prefix(database: event.database)
        if known == nil { prefixes.bytes.append((kind, prefix)) }
        var channel: [UInt8] = []
        channel.reserveCapacity(prefix.count + subject.count)
        channel += prefix
        channel += subject
        pending.append(Publication(channel: channel, payload: payload, eventKey: event.key))
    }

    /// `length:bytes`
    private static func counted(_ bytes: [UInt8]) -> [UInt8] { Array("\(bytes.count):".utf8) + bytes }
}
