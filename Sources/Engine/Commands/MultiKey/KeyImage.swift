import CacheTables
import Keyspace

/// What a command needs to know of one of its keys, detached from the shard that holds it, so that keys of several
/// shards can meet on one core.
package struct KeyImage: Sendable {
    /// What type of value the key holds; nil for a key that does not exist.
    package var kind: ValueKind?
    /// The value, where the command reads it; empty where it only asks whether the key exists.
    package var bytes: [UInt8] = []
    /// How the value is kept.
    package var encoding = Encoding.raw
    /// Whether the value is the key's own (`Shard.isOwn`).
    package var isOwn = false
    /// When the key expires, if it does.
    package var expiry: UnixMillis?
    /// How often it is used, as OBJECT FREQ has it.
    package var frequency = Shard.frequencyOfNew
    var tag = ItemTag()
    var tags = TagList()
    /// In place of `bytes`, where the value is no string.
    var collection: CollectionBlocks?
    /// What a `SpanningCommand` has read, or why it could not.
    var piece: (any AnyObject & Sendable)?
    var error: CommandError?

    static let missing = KeyImage(kind: nil)

    var exists: Bool { kind != nil }
}

/// One change that a command makes to one of its keys.
package struct KeyWrite: Sendable {
    /// What becomes of the key.
    package enum Change: Sendable {
        /// It holds a string.
        case store([UInt8], Encoding, ExpiryChange)
        /// It is gone.
        case remove
    }

    /// Which argument of the call is the key.
    package var keyIndex: Int
    /// In which database.
    package var database: DatabaseIndex
    /// What becomes of it.
    package var change: Change
    /// How often what is stored counts as used; nil: as what it replaces, once more.
    package var frequency: UInt8?
    /// What is stored is the key's own (`Shard.makeOwn`).
    package var makesOwn = false
    /// The value is this argument of the call, and `change` holds no copy of it.
    var valueIndex: Int?
    /// Done in place of `change`, which then only says whether memory is needed.
    var action: Action?
    var tag = ItemTag()
    var tags = TagList()
    /// Stored in place of the string in `change`.
    var collection: CollectionBlocks?
}
