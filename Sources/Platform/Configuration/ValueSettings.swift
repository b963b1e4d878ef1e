import Keyspace

/// What the values directives say.
package struct ValueSettings: Sendable, Equatable {
    package var packing = PackingLimits()
    package let idempotence: IdempotenceLimits
    package let compression: CompressionSettings

    package init(_ store: SettingsStore = SettingsStore()) {
        idempotence = IdempotenceLimits(
            seconds: store.integer("stream-idmp-duration"), count: store.integer("stream-idmp-maxsize"))
        compression = CompressionSettings(store)
        packing.hashEntries = store.integer("hash-max-listpack-entries")
        packing.hashValue = Int(clamping: store.integer("hash-max-listpack-value") as UInt64)
        packing.intsetEntries = store.integer("set-max-intset-entries")
        packing.setEntries = store.integer("set-max-listpack-entries")
        packing.setValue = Int(clamping: store.integer("set-max-listpack-value") as UInt64)
        packing.sortedSetEntries = store.integer("zset-max-listpack-entries")
        packing.sortedSetValue = Int(clamping: store.integer("zset-max-listpack-value") as UInt64)
        packing.listSize = store.integer("list-max-listpack-size")
    }
}
