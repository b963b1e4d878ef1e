/// What the access directives say.
package struct AccessSettings: Sendable, Equatable {
    package init(_ store: SettingsStore = SettingsStore()) {}
}
