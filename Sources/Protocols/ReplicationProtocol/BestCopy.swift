/// What one node holds of a shard's data.
package struct DataCopy: Equatable, Sendable {
    package enum Source: String, CaseIterable, Sendable {
        /// A replica has been in sync with its primary since it started.
        case memory
        /// Loaded at the start.
        case file
        /// Loaded from an AOF under `appendfsync always`.
        case syncedFile
    }

    package var source: Source
    package var hasKeys: Bool
    /// Nil if the files did not say, or there were none.
    package var position: HistoryPosition?

    package init(source: Source, hasKeys: Bool, position: HistoryPosition? = nil) {
        (self.source, self.hasKeys, self.position) = (source, hasKeys, position)
    }

    /// Reads `text`. Further words are left to later versions.
    package init?(_ text: String) {
        let words = text.split(separator: " ")
        guard words.count >= 4, let source = Source(rawValue: String(words[0])) else { return nil }
        self.init(source: source, hasKeys: words[1] == "keys", position: HistoryPosition(words[3]))
        position?.isExact = words[2] == "exact"
    }

    /// For the cluster bus.
    package var text: String {
        let precision = position?.isExact == true ? "exact" : "at-least"
        return "\(source.rawValue) \(hasKeys ? "keys" : "empty") \(precision) \(position?.text ?? "-")"
    }
}

/// Whose data a shard keeps when its primary has restarted. The cases are the rows of the table in docs/internals/design-cluster.md; the first
/// that applies decides.
package enum BestCopy: Int, CaseIterable, Sendable {
    case replicaHasNoCopy = 1
    case onlyPrimaryHasKeys
    case primaryIsNewer
    case replicaIsNewer
    case equalAndPrimaryIsIntact
    case equalAfterCrash
    // In the remaining rows the positions cannot be compared.
    case primaryIsEmpty
    case primaryIsDurable
    case replicaWasInSync
    case bothFromFiles

    package init(primary: DataCopy, replica: DataCopy?) {
        guard let replica else {
            self = .replicaHasNoCopy
            return
        }
        let relation = replica.position.flatMap { primary.position?.relation(to: $0) } ?? .unrelated
        let isIntact = primary.position?.isExact == true || primary.source == .syncedFile
        self =
            switch relation {
            case _ where primary.hasKeys && !replica.hasKeys: .onlyPrimaryHasKeys
            case .ahead, .branched: .primaryIsNewer
            case .behind: .replicaIsNewer
            case .same where isIntact: .equalAndPrimaryIsIntact
            case .same: .equalAfterCrash
            case _ where !primary.hasKeys: .primaryIsEmpty
            case _ where primary.source == .syncedFile: .primaryIsDurable
            case _ where replica.source == .memory: .replicaWasInSync
            case .diverged, .unrelated: .bothFromFiles
            }
    }

    package var replicaWins: Bool {
        switch self {
        case .replicaIsNewer, .equalAfterCrash, .primaryIsEmpty, .replicaWasInSync: true
        case .replicaHasNoCopy, .onlyPrimaryHasKeys, .primaryIsNewer, .equalAndPrimaryIsIntact,
            .primaryIsDurable, .bothFromFiles:
            false
        }
    }

    /// For the primary's log.
    package var reason: String {
        switch self {
        case .replicaHasNoCopy: "the replica has no complete copy"
        case .onlyPrimaryHasKeys: "the replica has no keys"
        case .primaryIsNewer: "this node's data is newer"
        case .replicaIsNewer: "the replica's data is newer"
        case .equalAndPrimaryIsIntact: "both have the same data"
        case .equalAfterCrash: "the replica has the same offset, and this node did not stop cleanly"
        case .primaryIsEmpty: "this node has no keys"
        case .primaryIsDurable: "this node's AOF has every acknowledged write"
        case .replicaWasInSync:
            "the replica was in sync, and this node's files do not show that they are as new"
        case .bothFromFiles: "both have loaded files whose age cannot be compared"
        }
    }
}

/// `replica-refuse-full-sync`: from which primaries a standalone replica that holds keys takes no full sync.
package enum FullSyncRefusal: String, CaseIterable, Sendable {
    case no, unrelated, older

    /// Why a primary is refused whose position stands like this to the replica's; nil if it is not.
    package func reason(against relation: HistoryPosition.Relation) -> String? {
        switch (self, relation) {
        case (.no, _), (_, .same), (_, .ahead): nil
        case (_, .unrelated): "the primary's data is unrelated to this replica's (did it restart empty?)"
        case (.unrelated, _): nil
        case (.older, _):
            "the primary lacks writes that this replica has (did it restart from an older file?)"
        }
    }
}
