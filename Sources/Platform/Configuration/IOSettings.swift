/// The settings of the optional io_uring and NIC features.
package struct IOSettings: Sendable, Equatable {
    /// Which CPU handles the NIC queue of a core.
    package enum Steering: String, CaseIterable, Sendable {
        case no, cpu, sibling
    }

    package var registeredFiles: Bool
    package var receiveBundles: Bool
    /// 0: off.
    package var zeroCopyBytesMin: Int
    /// 0: off.
    package var busyPollMicros: UInt32
    package var prefersBusyPoll: Bool
    package var steering: Steering
    package var migratesConnections: Bool

    package init(_ store: SettingsStore = SettingsStore()) {
        registeredFiles = store.flag("registered-files")
        receiveBundles = store.flag("receive-bundles")
        zeroCopyBytesMin = store.integer("zero-copy-send-min-size")
        busyPollMicros = store.integer("busy-poll-usecs")
        prefersBusyPoll = store.flag("prefer-busy-poll")
        migratesConnections = store.flag("connection-migration")
        steering = Steering(rawValue: store["connection-steering"]) ?? .no
    }
}
