import Keyspace
import Wire

/// A command whose keys may lie on several cores, written as phases of reading and deciding. All keys stay locked from the
/// first phase until the last write.
protocol SpanningCommand: Sendable {
    /// What one key contributes to a phase.
    associatedtype Piece: Sendable

    /// Parses the call.
    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError)

    /// On the shard of the key at this argument index. A call that reads undeclared keys is also asked once on every
    /// shard, with the index `Plan.wholeShard`. A change made here must be recorded.
    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece

    /// Writes the reply, unless it asks for another phase. The same pieces lead to the same decision on every core.
    mutating func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision

    /// Bytes that the client's output limit leaves for the next piece. Stored by commands whose pieces are parts of the reply.
    var replyRoom: Int { get set }

    /// How much of `replyRoom` a piece has used.
    func replyBytes(in piece: Piece) -> Int

    /// May move what a piece holds into the first piece of its shard, so that memory does not grow with the number of keys.
    func fold(_ piece: inout Piece, into first: inout Piece)

    /// Whether a piece says nothing and is left out, which saves an allocation for each key. See `Pieces.isBlank`.
    func isBlank(_ piece: Piece) -> Bool

    /// With all keys on one shard: writes the reply, and returns the writes that are left to do. By default it runs the phases.
    /// - Parameter effects: is on only if the journal gets the single changes instead of the call.
    static func runOnOneShard(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) throws(CommandError) -> [KeyWrite]

    // No command implements these two. As requirements, they are compiled for each command's own types.
    func images(
        _ call: borrowing Call, keys: [Int], room: Int, on shard: inout Shard, effects: inout EffectLog
    ) -> [(index: Int, image: KeyImage)]
    mutating func decide(_ call: borrowing Call, images: [KeyImage], reply: inout ReplyWriter)
        throws(CommandError) -> Decision
}

extension SpanningCommand {
    var replyRoom: Int {
        get { .max }
        set {}
    }

    func replyBytes(in piece: Piece) -> Int { 0 }
    func fold(_ piece: inout Piece, into first: inout Piece) {}
    func isBlank(_ piece: Piece) -> Bool { false }
}

/// How a command goes on after a phase.
enum Decision {
    case done
    case readAgain
    /// At most one of them may need memory.
    case write([KeyWrite])
}

/// A piece inside a `KeyImage`, which does not know its type.
private final class PieceBox<Piece: Sendable>: Sendable {
    let piece: Piece

    init(_ piece: Piece) { self.piece = piece }
}

/// What a phase has read: a piece for each key in order, then those of whole shards.
struct Pieces<Piece: Sendable> {
    fileprivate let images: [KeyImage]

    var count: Int { images.count }

    /// Whether the piece was left out. It must not be asked for then.
    func isBlank(at position: Int) -> Bool { images[position].piece == nil && images[position].error == nil }

    /// The piece, or the error of reading its key.
    subscript(position: Int) -> Piece {
        get throws(CommandError) {
            if let error = images[position].error { throw error }
            guard let box = images[position].piece as? PieceBox<Piece> else {
                preconditionFailure("a command decides on the pieces that it has read itself")
            }
            return box.piece
        }
    }

    /// All of them, or the first error.
    func all() throws(CommandError) -> [Piece] {
        var pieces: [Piece] = []
        pieces.reserveCapacity(count)
        for position in 0..<count { pieces.append(try self[position]) }
        return pieces
    }
}

/// A call on several keys between its phases, whatever its command.
package struct Plan: Sendable {
    /// The index that stands for a shard as a whole.
    package static let wholeShard = Int.max

    private enum State {
        /// One of the commands that `MultiKey` gathers and combines itself.
        case simple
        case spanning(any SpanningCommand)
        /// All keys lie on one shard, where the first phase runs the whole command.
        case alone(any SpanningCommand.Type, RESPVersion)
        case failed(CommandError)
    }

    private typealias Outcome = PieceBox<(reply: ReplyPart, writes: [KeyWrite])>

    private var state = State.simple

    /// - Parameter isAlone: one shard has all keys that the call may use.
    package init(_ call: borrowing Call, version: RESPVersion, isAlone: Bool = false) {
        guard let type = CommandBody.all[Int(call.command.rawValue)]?.spanning else { return }
        guard !isAlone else {
            state = .alone(type, version)
            return
        }
        do throws(CommandError) {
            state = .spanning(try type.init(call, version: version))
        } catch {
            state = .failed(error)
        }
    }

    init(_ command: some SpanningCommand) { state = .spanning(command) }

    /// Reads the keys at these argument indices, which lie on this shard.
    /// - Parameter replyRoom: bytes that the reply may have. Changes are made in full, whatever it is.
    package func read(
        _ call: borrowing Call, keys: [Int], replyRoom: Int = .max, on shard: inout Shard,
        effects: inout EffectLog
    ) -> [(index: Int, image: KeyImage)] {
        #if DEBUG
            shard.showWitness(call)
        #endif
        switch state {
        case .simple: return keys.isEmpty ? [] : MultiKey.gather(call, keys: keys, on: &shard)
        case .failed: return []
        case .alone(let type, let version):
            var image = KeyImage.missing
            var reply = ReplyWriter(version: version, room: replyRoom)
            let changes = shard.changes
            do throws(CommandError) {
                let writes = try type.runOnOneShard(call, on: &shard, reply: &reply, effects: &effects)
                image.piece = Outcome((ReplyPart(reply), writes))
            } catch {
                image.error = error
            }
            if shard.changes != changes { shard.wakeWaiters(of: call) }
            return [(0, image)]
        case .spanning(let command):
            return command.images(call, keys: keys, room: replyRoom, on: &shard, effects: &effects)
        }
    }

    /// What the shards have read, in the order of the indices. Each shard's images are in that order already.
    package static func merge(_ read: [[(index: Int, image: KeyImage)]]) -> [KeyImage] {
        var (images, taken) = ([KeyImage](), [Int](repeating: 0, count: read.count))
        images.reserveCapacity(read.reduce(0) { $0 + $1.count })
        while true {
            var first: (shard: Int, index: Int)?
            for shard in read.indices where taken[shard] < read[shard].count {
                let index = read[shard][taken[shard]].index
                if first.map({ index < $0.index }) ?? true { first = (shard, index) }
            }
            guard let shard = first?.shard else { return images }
            images.append(read[shard][taken[shard]].image)
            taken[shard] += 1
        }
    }

    /// Writes the reply and returns the writes; nil if the keys have to be read again.
    /// - Parameter images: in the order of their indices.
    package mutating func decide(_ call: borrowing Call, _ images: [KeyImage], reply: inout ReplyWriter)
        -> [KeyWrite]?
    {
        let place = reply.place()
        do throws(CommandError) {
            if case .failed(let error) = state { throw error }
            if case .alone = state {
                let outcome: (reply: ReplyPart, writes: [KeyWrite]) = try Pieces(images: images)[0]
                reply.append(outcome.reply)
                return outcome.writes
            }
            guard var command = takeCommand() else {
                return MultiKey.combine(call, images, copiesValues: false, reply: &reply)
            }
            defer { state = .spanning(command) }
            switch try command.decide(call, images: images, reply: &reply) {
            case .done: return []
            case .readAgain: return nil
            case .write(let writes): return writes
            }
        } catch {
            reply.discard(from: place)
            error.write(for: call, reply: &reply)
            return []
        }
    }

    /// Moves the command out, so that changing it does not copy what it has collected.
    private mutating func takeCommand() -> (any SpanningCommand)? {
        guard case .spanning(let command) = state else { return nil }
        state = .simple
        return command
    }

    static func spanningType(of call: borrowing Call) -> any SpanningCommand.Type {
        guard let type = CommandBody.all[Int(call.command.rawValue)]?.spanning else {
            preconditionFailure("a command without a function spans its keys")
        }
        return type
    }

    /// All phases and writes on one shard.
    static func run(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) throws(CommandError) {
        let type = spanningType(of: call)
        let place = reply.place()
        let writes: [KeyWrite]
        do throws(CommandError) {
            writes = try type.runOnOneShard(call, on: &shard, reply: &reply, effects: &effects)
        } catch {
            reply.discard(from: place)
            return error.write(for: call, reply: &reply)
        }
        for pass in 0..<2 {
            for write in writes where write.frees == (pass == 1) {
                guard MultiKey.apply(write, of: call, on: &shard, effects: &effects) else {
                    throw .outOfMemory
                }
            }
        }
    }
}

extension SpanningCommand {
    static func runOnOneShard(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) throws(CommandError) -> [KeyWrite] {
        try runPhases(call, on: &shard, reply: &reply, effects: &effects)
    }

    /// All phases on one shard.
    static func runPhases(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    )
        throws(CommandError) -> [KeyWrite]
    {
        var command = try Self(call, version: reply.version)
        let keys = Array(call.keyIndices)
        while true {
            let images = command.images(call, keys: keys, room: reply.room, on: &shard, effects: &effects)
            switch try command.decide(call, images: images.map(\.image), reply: &reply) {
            case .done: return []
            case .write(let writes): return writes
            case .readAgain: continue
            }
        }
    }

    func images(
        _ call: borrowing Call, keys: [Int], room: Int, on shard: inout Shard, effects: inout EffectLog
    ) -> [(index: Int, image: KeyImage)] {
        var journal = effects.isOn ? effects.beginRecords() : Records()
        let changes = shard.changes
        var images: [(index: Int, image: KeyImage)] = []
        images.reserveCapacity(keys.count + 1)
        var (command, room) = (self, room)
        var first: (position: Int, piece: Piece)?
        for index in call.command.readsUndeclaredKeys(call.arguments) ? keys + [Plan.wholeShard] : keys {
            var image = KeyImage.missing
            do throws(CommandError) {
                command.replyRoom = room
                var piece = try command.read(call, key: index, on: &shard, journal: &journal)
                room = max(0, room - command.replyBytes(in: piece))
                if isBlank(piece) {
                    image.piece = nil
                } else if var earlier = first.take() {
                    fold(&piece, into: &earlier.piece)
                    (first, image.piece) = (earlier, PieceBox(piece))
                } else {
                    first = (images.count, piece)
                }
            } catch {
                image.error = error
            }
            images.append((index, image))
        }
        if let first { images[first.position].image.piece = PieceBox(first.piece) }
        if journal.isOn { effects.endRecords(&journal, of: call, on: &shard) }
        if shard.changes != changes { shard.wakeWaiters(of: call) }
        return images
    }

    mutating func decide(_ call: borrowing Call, images: [KeyImage], reply: inout ReplyWriter)
        throws(CommandError) -> Decision
    {
        try decide(call, Pieces(images: images), reply: &reply)
    }
}
