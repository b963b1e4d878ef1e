import CacheTables

/// What watches the keys of a shard: leases, client-side caching and the hot-key sketch.
///
/// Changes arrive as keyspace events, which are switched on while there is a lease or a tracking client.
package struct KeyObservation {
    /// Commands until one has to be looked at.
    package var countdown = Int.max
    /// Commands from then until the next sample.
    package var sampleDistance = 0
    package var sketch: HotKeySketch?
    /// The keys of which other cores may have read copies.
    package var copied = CopiedKeys()
    package var leases = LeaseTable()
    package var tracking = TrackingTable()
    /// The client whose command is running, while any client tracks keys.
    package var author: ClientAddress?
    /// The shard has been flushed since the core last looked.
    package var wasFlushed = false
    /// `Shard.changes` after a command whose events void no lease.
    package var harmlessChange: UInt64?
    /// The events that follow have been reported already.
    package var isMuted = false
    /// Whether there are leases or tracking clients, as of `updateObservation`.
    package fileprivate(set) var isActive = false

    package struct Name: Hashable {
        let hash: KeyHash
        let database: Int
    }

    /// The types that the keys of the running write had before it, while replacements are published.
    package var formerKinds: [Name: ValueKind] = [:]
    /// Whether they are.
    package fileprivate(set) var notesTypes = false

    fileprivate(set) var published: KeyEventClasses = []
    fileprivate var recorded: KeyEventClasses = []
}

extension Shard {
    /// Set to the events that are to be published. Reads as all events that commands must report.
    package var eventClasses: KeyEventClasses {
        @inline(__always) get { observation.recorded }
        set {
            observation.published = newValue
            updateObservation()
        }
    }

    /// To be called when the first lease or tracking client has come, and some time after the last has gone.
    package mutating func updateObservation() {
        observation.isActive = !observation.leases.isEmpty || observation.tracking.hasClients
        if !observation.leases.hasLoaders, !tagging.fence.isEmpty { tagging.fence = TagFence() }
        let changes = KeyEventClasses(rawValue: .max).subtracting([.miss, .new, .channels, .replacements])
        observation.notesTypes = !observation.published.isDisjoint(with: .replacements)
        if !observation.notesTypes { observation.formerKinds = [:] }
        observation.recorded = observation.published.union(
            observation.isActive || observation.notesTypes ? changes : [])
        guard !observation.leases.isEmpty || observation.notesTypes, observation.countdown > 1 else { return }
        observation.sampleDistance = observation.countdown
        observation.countdown = 1
    }

    /// Passes a keyspace event on to leases and tracking. Returns whether it is to be published.
    mutating func observe(_ kind: KeyEventClasses, key: RawSpan, in database: Int) -> Bool {
        if observation.isActive, !observation.isMuted, kind.isDisjoint(with: [.miss, .new]) {
            noteChange(of: key, in: database, isWrite: kind.isDisjoint(with: [.expired, .evicted]))
        }
        return observation.published.contains(kind)
    }

    /// Expiry and eviction are not writes: they say nothing about the value that a lease holder is loading.
    package mutating func noteChange(of key: RawSpan, in database: Int, isWrite: Bool = true) {
        guard observation.tracking.hasClients || observation.leases.mayConcern(key) else { return }
        let hash = hash(key).rawValue
        if isWrite, observation.harmlessChange != changes, !observation.leases.isEmpty {
            observation.leases.void(LeaseName(hash: hash, database: database))
        }
        guard observation.tracking.hasClients else { return }
        let author = isWrite ? observation.author : nil
        observation.tracking.noteChange(of: key, hash: hash, by: author)
        // An author with NOLOOP goes on tracking the key.
        if author != nil, observation.tracking.tracks(hash) { trackTags(of: key, KeyHash(rawValue: hash)) }
    }

    /// All keys of a database, or with nil of all databases, are gone or replaced.
    mutating func observeFlush(of flushed: Int?) {
        observation.copied.revokeAll()
        observation.leases.voidAll(in: flushed)
        guard observation.isActive else { return }
        observation.tracking.forgetKeys()
        observation.wasFlushed = true
    }
}
