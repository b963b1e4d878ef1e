import Keyspace

/// Who asks a limit for memory.
package enum WriteKind: CaseIterable, Sendable {
    /// A request that its connection has not dispatched yet. It holds no key, so it may wait.
    case request
    /// Such a request that brings data from another node or a backup. That has fitted before.
    case copy
    /// Such a copy that comes with its slot. The former owner may have been a little above its limit.
    case slot
    /// A write on the owner of its keys. It stores about as much as it has sent, which is in memory already.
    case asSent
    /// One there that can store far more, as SETBIT or a script can.
    case unbounded
    /// A result that is made of other cores' keys.
    case result

    /// No write waits on the owner, since it may hold the very keys that eviction needs.
    package var mayWait: Bool { self == .request || isCopy }
    package var isCopy: Bool { self == .copy || self == .slot }
}

/// How far writes have outrun what frees memory. `Thresholds` has the sizes.
package enum Strain: CaseIterable {
    case below
    case above
    /// Eviction lags behind the writes that came before this one.
    case behind
    /// Eviction has stood still for seconds, or writes that cannot wait have taken all the excess that they may.
    case beyond
    /// However little is used, the write's value could never fit. It would cost every other key, and then go itself.
    case hopeless
}

/// What can free memory under a limit.
package struct Relief {
    /// Some core has a key that the policy covers.
    package var hasVictims = false
    /// Expired keys are left to reclaim, or compression is freeing memory.
    package var isUnderWay = false

    package init(hasVictims: Bool = false, isUnderWay: Bool = false) {
        (self.hasVictims, self.isUnderWay) = (hasVictims, isUnderWay)
    }
}

/// What a limit tells a write.
package enum WriteVerdict: Sendable {
    case go
    /// The connection asks again in a later turn.
    case wait
    case refuse

    /// The one rule for all writes under all limits. docs/internals/memory.md shows it as a table. Pure.
    /// - Parameter isNear: the limit is passed by no more than the writes that were under way leave it.
    package init(
        for write: PendingWrite, at strain: Strain, isNear: Bool = false, under policy: EvictionPolicy,
        with relief: Relief
    ) {
        let evicts = relief.hasVictims && policy != .noEviction
        let isLetIn = write.kind == .slot && isNear || write.isExcused && strain != .hopeless
        let refusal: WriteVerdict = write.isRefusable && !isLetIn ? .refuse : .go
        self =
            switch (strain, write.kind) {
            case (.below, _): .go
            case (.hopeless, _): refusal
            case _ where relief.isUnderWay && (write.kind.isCopy || write.kind == .request && !evicts): .wait
            case _ where !evicts && !relief.isUnderWay: refusal
            case (.above, _), (_, .asSent): .go
            case (.behind, _): write.kind.mayWait ? .wait : .go
            case (.beyond, _): refusal
            }
    }
}

/// A write that asks the limits for memory, and what Node knows beside it.
package struct PendingWrite {
    package let kind: WriteKind
    /// About what it brings.
    package var bytes: Int
    /// False for one that Redis runs on a full node, for a share of a write that other cores run too, and while a pause forbids eviction.
    package var isRefusable = true
    /// It comes from another region, and `maxmemory` is passed at most by what cannot go before such writes have arrived.
    package var isExcused = false
    /// The key groups with limits that it adds data to.
    package var groups: [Int] = []
    /// Set if all of that data goes to one group, which can then pay for it with its own keys; and the kind that it has for that.
    package var payer: (group: Int, kind: WriteKind)?
    /// A limit that could never hold its value.
    package var tooSmallLimit: KeyScope?
    /// No key is evicted while expired ones are left.
    package var hasExpiredKeys = false
    package var isCompressing = false
    /// No key may go for it: the node is in `import-mode`, or paused.
    package var keepsKeys = false

    package init(_ kind: WriteKind, bytes: Int = 0) { (self.kind, self.bytes) = (kind, bytes) }

    /// The size of the arguments, plus an eighth for rounding to size classes, plus each key's header, expiry and share of the table.
    package static func bytesBrought(byteCount: Int, keys: Int) -> Int {
        byteCount + byteCount / 8 + max(1, keys) * 64
    }
}
