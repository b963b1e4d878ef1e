/// What the monitoring directives say.
package struct MonitoringSettings: Sendable, Equatable {
    /// 0 if there is none.
    package var metricsPort: UInt16

    package init(_ store: SettingsStore = SettingsStore()) { metricsPort = store.integer("metrics-port") }
}
