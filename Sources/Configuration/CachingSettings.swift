/// What the caching directives say.
package struct CachingSettings: Sendable, Equatable {
    package init(_ store: SettingsStore = SettingsStore()) {}
}
