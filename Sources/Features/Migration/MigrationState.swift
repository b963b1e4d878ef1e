import Commands
import Hooks
import Journal
import Keyspace
import Links
import Logging
import Reactor
import Wire

/// What the cores tell each other while they send keys. A MIGRATE is named by its number on the core of its connection.
package enum MigrationMessage: Sendable {
    // To the core of the keys.
    /// Delivered by Node once the keys are locked.
    case serialize(KeySelection)
    case serializeLarge(KeySelection, key: Int)
    case delete(KeySelection)
    case read(PieceRead)
    case thaw(transfer: UInt64)
    case fill(SlotChunk.Order, SlotChunk)

    // To the core that sends them.
    case serialized(transfer: UInt64, SerializedKeys)
    /// Delivered by Node after every core's `.serialized`.
    case locked(transfer: UInt64)
    case serializedLarge(transfer: UInt64, SerializedKeys)
    case deleted(transfer: UInt64)
    case pieceRead(KeyReader, KeyReader.Outcome?, journalPosition: Int64)
    case filled(job: String, SlotChunk)
}

/// What Migration asks of Node.
package enum MigrationRequest {
    /// Lock the keys, and pass the locks to `keep`. Then deliver `.serialize` on their cores and `.locked` on this one.
    case lock(KeySelection)
    /// Release what `keep` was given. The client's reply follows, and counts as that of a write.
    case unlock(any Sendable, ClientID)
    /// Call `read` with this core's writes in the journal, unless the key is locked.
    case read(PieceRead)
    /// Have all cores journal their writes for the export, and then call `beginScan`.
    case beginJournaling(job: String)
    case endJournaling
    case targetReplied(String)
    case exportFailed(String)
    /// The export has not reached the end of the journal: the core must not sleep.
    case stayAwake
}

/// How to connect to other nodes.
package struct MigrationSettings {
    let usesTLS: Bool
    /// `masteruser` and `masterauth`, for slot migrations.
    let user: String
    let password: String

    package init(usesTLS: Bool, user: String, password: String) {
        (self.usesTLS, self.user, self.password) = (usesTLS, user, password)
    }
}

/// The keys that one core is sending to other nodes. Lives on that core.
package struct MigrationState: ~Copyable {
    static let idleLinksMax = 64
    static let idleMillis: Int64 = 10_000

    package var actions = Actions<MigrationMessage, MigrationRequest>()
    let core: CoreID
    let coreCount: Int
    /// Nil outside cluster mode.
    let stripeWidth: Int?
    let logger: Logger

    /// The MIGRATE commands that are sending, and those whose keys are being deleted.
    var transfers: [UInt64: KeyTransfer] = [:]
    var endingTransfers: [UInt64: (transfer: KeyTransfer, coresLeft: Int)] = [:]
    var transfersBegun: UInt64 = 0
    /// Links kept for the next MIGRATE.
    var idleLinks: [(destination: KeyTransfer.Destination, link: Link, end: Int64)] = []
    /// The large keys that this core is sending, for MIGRATE, a slot migration or region links.
    var senders: [(sender: KeySender, audience: Journal.Audience)] = []
    /// On core 0, while this node is the source of a slot migration.
    var export: SlotSender?

    /// - Parameter stripeWidth: nil outside cluster mode.
    package init(core: CoreID, coreCount: Int, stripeWidth: Int?, logger: Logger) {
        (self.core, self.coreCount, self.stripeWidth, self.logger) = (core, coreCount, stripeWidth, logger)
    }

    package var isInUse: Bool {
        !transfers.isEmpty || !idleLinks.isEmpty || !senders.isEmpty || export != nil
    }
    package var idleLinkCount: Int { idleLinks.count }
    var isCluster: Bool { stripeWidth != nil }

    /// An export polls, because other cores append to the journal without waking it.
    package func deadline(at now: Instant) -> Instant? {
        transfers.isEmpty && export == nil ? nil : now.advanced(byMillis: 1)
    }

    /// Once a turn, after the export and the region links have taken their pieces.
    package mutating func run(at moment: Moment, isStopping: Bool, links: inout Links) {
        continueTransfers(at: moment, isStopping: isStopping, &links)
        continueSenders()
    }

    package mutating func receive(
        _ message: MigrationMessage, at moment: Moment, settings: MigrationSettings, shard: inout Shard,
        effects: inout EffectLog, links: inout Links, journal: Journal
    ) {
        switch message {
        case .serialize(let keys):
            let serialized = keys.serialize(
                keys.byCore[core.index], leavesLarge: true, on: &shard, at: moment.now)
            actions.append(.send(.serialized(transfer: keys.transfer, serialized), to: keys.origin))
        case .serializeLarge(let keys, let key):
            let serialized = keys.serialize([key], leavesLarge: false, on: &shard, at: moment.now)
            actions.append(.send(.serializedLarge(transfer: keys.transfer, serialized), to: keys.origin))
        case .delete(let keys):
            keys.delete(keys.byCore[core.index], from: &shard, effects: &effects, at: moment.now)
            actions.append(.send(.deleted(transfer: keys.transfer), to: keys.origin))
        case .read(let piece) where piece.audience.isEmpty:
            read(piece, isLocked: false, on: &shard, journal: journal, at: moment.now)
        case .read(let piece): actions.request(.read(piece))
        case .thaw(let transfer): shard.thawCollection(transfer)
        case .fill(let order, var chunk):
            chunk.fill(order, on: &shard, at: moment.now)
            actions.append(.send(.filled(job: order.job, chunk), to: .first))
        case .serialized(let number, let keys): transfers[number]?.add(keys)
        case .locked(let number): connect(number, at: moment.millis, settings, &links)
        case .serializedLarge(let number, let keys): transfers[number]?.addLarge(keys, now: moment.millis)
        case .deleted(let number): noteDeleted(number)
        case .pieceRead(let reader, let outcome, let position):
            let sender = senders.first { $0.sender.reader.transfer == reader.transfer }?.sender
            sender?.finishRead(reader, outcome, position: position)
        case .filled(let job, let chunk):
            if let export, export.job == job { export.take(chunk, at: moment.instant, &links) }
        }
    }

    func owner(of key: RawSpan) -> CoreID {
        coreCount == 1
            ? core : CoreID(Slot.of(key: key).owner(amongCores: coreCount, stripeWidth: stripeWidth))
    }
}

extension Moment {
    /// Milliseconds on the monotonic clock.
    var millis: Int64 { Int64(instant.nanoseconds / 1_000_000) }
}
