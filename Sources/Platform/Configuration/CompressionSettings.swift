/// What the `value-compression` directives say.
package struct CompressionSettings: Sendable, Equatable {
    package var isOn: Bool
    package var idleSeconds: Int
    package var valueBytesMax: Int
    package var savingPercentMin: Int

    package init(_ store: SettingsStore = SettingsStore()) {
        isOn = store.flag("value-compression")
        idleSeconds = store.integer("value-compression-idle")
        valueBytesMax = store.integer("value-compression-max-size")
        savingPercentMin = store.integer("value-compression-min-saving")
    }

    /// The lengths of the values that are tried. Shorter ones hardly ever pay for their frame.
    package var lengths: ClosedRange<Int> { (savingPercentMin == 0 ? 0 : 64)...valueBytesMax }

    /// Whether it is worth keeping a key in `packed` bytes instead of `plain`.
    package func accepts(_ packed: Int, for plain: Int) -> Bool {
        savingPercentMin == 0 || packed * 100 <= plain * (100 - savingPercentMin)
    }
}
