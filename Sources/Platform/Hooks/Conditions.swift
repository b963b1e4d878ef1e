/// States of the node that refuse, delay or watch commands. A feature sets its own with `Action.setCondition`.
///
/// Each core has one such word. While it is empty, a request pays one test for all of them.
@usableFromInline @frozen package struct Conditions: OptionSet, Sendable {
    @usableFromInline package let rawValue: UInt32

    @inlinable package init(rawValue: UInt32) { self.rawValue = rawValue }

    /// The data is being loaded.
    @inlinable package static var loading: Conditions { Conditions(rawValue: 1 << 0) }
    /// The last snapshot failed, and `stop-writes-on-bgsave-error` is on.
    @inlinable package static var cannotPersist: Conditions { Conditions(rawValue: 1 << 1) }
    /// The AOF cannot be written.
    @inlinable package static var cannotLog: Conditions { Conditions(rawValue: 1 << 2) }
    /// The node is a replica, and `replica-read-only` is on.
    @inlinable package static var readOnlyReplica: Conditions { Conditions(rawValue: 1 << 3) }
    /// The link is down, and `replica-serve-stale-data` is off.
    @inlinable package static var staleReplica: Conditions { Conditions(rawValue: 1 << 4) }
    /// `min-replicas-to-write` is not met.
    @inlinable package static var lacksReplicas: Conditions { Conditions(rawValue: 1 << 5) }
    /// Replies to writes wait for `sync-replicas`.
    @inlinable package static var synchronous: Conditions { Conditions(rawValue: 1 << 6) }
    /// What is being loaded comes from the primary.
    @inlinable package static var fullSync: Conditions { Conditions(rawValue: 1 << 7) }
    /// A script keeps other commands from running.
    @inlinable package static var busyScript: Conditions { Conditions(rawValue: 1 << 8) }
    /// The node belongs to a region.
    @inlinable package static var region: Conditions { Conditions(rawValue: 1 << 9) }
}
