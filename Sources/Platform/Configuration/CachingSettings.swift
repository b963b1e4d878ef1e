/// The settings of leases, client-side caching and hot keys. Limits are for the whole node.
package struct CachingSettings: Sendable, Equatable {
    package var leasesMax: Int
    package var stampedePrefixes: [String]
    package var stampedeLeaseMillis: Int
    package var stampedeWaitFactor: Int
    /// 0 for no limit.
    package var trackedKeysMax: Int
    /// For each core and database.
    package var tagsMax: Int
    package var samplesKeys: Bool
    package var hotRateMin: Int
    package var hotFactor: Int
    package var copiesHotKeys: Bool

    package init(_ store: SettingsStore = SettingsStore()) {
        leasesMax = store.integer("lease-table-max-keys")
        stampedePrefixes = store["stampede-prefix"].split(separator: " ").map(String.init)
        stampedeLeaseMillis = store.integer("stampede-lease-ms")
        stampedeWaitFactor = store.integer("stampede-wait-factor")
        trackedKeysMax = store.integer("tracking-table-max-keys")
        tagsMax = store.integer("tag-table-max-tags")
        samplesKeys = store.flag("hotkeys-sampling")
        hotRateMin = store.integer("hotkeys-min-rate")
        hotFactor = store.integer("hotkeys-factor")
        copiesHotKeys = store.flag("hotkeys-read-copies")
    }
}
