/// What the monitoring directives say.
package struct MonitoringSettings: Sendable, Equatable {
    package init(_ store: SettingsStore = SettingsStore()) {}
}
