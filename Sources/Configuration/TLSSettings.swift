/// What the tls directives say.
package struct TLSSettings: Sendable, Equatable {
    package init(_ store: SettingsStore = SettingsStore()) {}
}
