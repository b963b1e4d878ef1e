/// What the scripts directives say.
package struct ScriptSettings: Sendable, Equatable {
    /// After so long other clients get BUSY; 0: never.
    package let busyMillis: Int64
    /// Bytes that one Lua interpreter may take.
    package let memoryLimit: Int
    /// A script whose declared keys share a hash tag runs on that tag's core alone.
    package let trustsHashTags: Bool

    package init(_ store: SettingsStore = SettingsStore()) {
        busyMillis = store.integer("busy-reply-threshold")
        memoryLimit = store.integer("lua-memory-limit")
        trustsHashTags = store.flag("lua-trust-hash-tags")
    }
}
