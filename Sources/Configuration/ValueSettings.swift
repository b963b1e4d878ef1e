/// What the values directives say.
package struct ValueSettings: Sendable, Equatable {
    package init(_ store: SettingsStore = SettingsStore()) {}
}
