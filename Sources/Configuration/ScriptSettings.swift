/// What the scripts directives say.
package struct ScriptSettings: Sendable, Equatable {
    package init(_ store: SettingsStore = SettingsStore()) {}
}
