import Synchronization

/// The directives in force on a node. Shared. A reader keeps a `SettingsCopy`, and can tell without the lock whether it is current.
package final class SharedSettings: Sendable {
    private let store: Mutex<SettingsStore>
    private let revision: Atomic<UInt64>

    package init(_ store: SettingsStore) {
        revision = Atomic(store.revision)
        self.store = Mutex(store)
    }

    package func withLock<Value: Sendable, Failure: Error>(
        _ body: (inout SettingsStore) throws(Failure) -> Value
    ) throws(Failure) -> Value {
        try store.withLock { store throws(Failure) in
            defer { revision.store(store.revision, ordering: .releasing) }
            return try body(&store)
        }
    }

    package func copy() -> SettingsCopy { SettingsCopy(withLock { $0 }) }

    package func isCurrent(_ copy: SettingsCopy) -> Bool {
        copy.store.revision == revision.load(ordering: .acquiring)
    }
}

/// The directives at one time, as text and parsed. The users in it may be out of date: the ACL command changes no directive.
package final class SettingsCopy: Sendable {
    package let store: SettingsStore
    package let parsed: Settings

    init(_ store: SettingsStore) { (self.store, parsed) = (store, Settings(store)) }
}
