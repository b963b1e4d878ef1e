/// Which commands are recorded because of their size, and what is counted by slot.
package struct TrafficSettings: Sendable, Equatable {
    /// One log of `COMMANDLOG`.
    package struct Log: Sendable, Equatable {
        /// The largest number: nothing enters.
        package var bytesMin = Int.max
        package var entriesMax = 0
    }

    /// How much of a request the slow log and the two other logs keep.
    package struct EntryLimits: Sendable, Equatable {
        /// The argument that says how many are missing counts too.
        package var argumentsMax = 32
        /// The note that says how many bytes are missing does not count.
        package var argumentBytesMax = 128

        package init() {}
    }

    package var entryLimits = EntryLimits()
    package var largeRequests = Log()
    package var largeReplies = Log()
    /// `cluster-slot-stats-enabled`, in cluster mode.
    package var countsSlotTime = false
    package var countsSlotBytes = false

    /// Nothing is recorded.
    package init() {}

    init(_ store: SettingsStore) {
        func log(_ kind: String) -> Log {
            let bytes: Int = store.integer("commandlog-\(kind)-larger-than")
            return Log(
                bytesMin: bytes < 0 ? .max : bytes,
                entriesMax: store.integer("commandlog-large-\(kind)-max-len"))
        }
        (largeRequests, largeReplies) = (log("request"), log("reply"))
        entryLimits.argumentsMax = store.integer("slowlog-entry-max-argc")
        entryLimits.argumentBytesMax = store.integer("slowlog-entry-max-string-len")
        let counted =
            store.flag("cluster-enabled") ? store["cluster-slot-stats-enabled"].split(separator: " ") : []
        countsSlotTime = counted.contains("yes") || counted.contains("cpu")
        countsSlotBytes = counted.contains("yes") || counted.contains("net")
    }

    package var countsSlots: Bool { countsSlotTime || countsSlotBytes }

    /// A command whose request and reply have fewer bytes together concerns none of these.
    package var noteworthyBytes: Int { countsSlots ? 0 : min(largeRequests.bytesMin, largeReplies.bytesMin) }
}
