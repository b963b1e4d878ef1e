import Keyspace
import Wire

/// A command whose keys may lie on several cores, written as rounds of reading and deciding. All keys stay locked from the
/// first round until the last write.
protocol SpanningCommand: Sendable {
    /// What one key contributes to a round.
    associatedtype Piece: Sendable

    /// Parses the call.
    init(_ call: borrowing Call, version: RESPVersion) throws(CommandError)

    /// On the shard of the key at this argument index. A call that reads undeclared keys is also asked once on every
    /// shard, with the index `Plan.wholeShard`. A change made here must be recorded.
    func read(
        _ call: borrowing Call, key index: Int, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) -> Piece

    /// Writes the reply, unless it asks for another round. The same pieces lead to the same decision on every core.
    mutating func decide(
        _ call: borrowing Call, _ pieces: Pieces<Piece>, reply: inout ReplyWriter
    ) throws(CommandError) -> Decision

    /// Bytes that the client's output limit leaves for the next piece. Stored by commands whose pieces are parts of the reply.
    var replyRoom: Int { get set }

    /// How much of `replyRoom` a piece has used.
    func replyBytes(in piece: Piece) -> Int

    /// May move what a piece holds into the first piece of its shard, so that memory does not grow with the number of keys.
    func fold(_ piece: inout Piece, into first: inout Piece)
}

extension SpanningCommand {
    var replyRoom: Int {
        get { .max }
        set {}
    }

    func replyBytes(in piece: Piece) -> Int { 0 }
    func fold(_ piece: inout Piece, into first: inout Piece) {}
}

/// How a command goes on after a round.
enum Decision {
    case done
    case readAgain
    /// At most one of them may need memory.
    case write([KeyWrite])
}

/// What a round has read: a piece for each key in order, then those of whole shards.
struct Pieces<Piece: Sendable> {
    fileprivate let images: [KeyImage]

    var count: Int { images.count }

    /// The piece, or the error of reading its key.
    subscript(position: Int) -> Piece {
        get throws(CommandError) {
            if let error = images[position].error { throw error }
            guard let piece = images[position].piece as? Piece else {
                preconditionFailure("a command decides on the pieces that it has read itself")
            }
            return piece
        }
    }

    /// All of them, or the first error.
    func all() throws(CommandError) -> [Piece] {
        var pieces: [Piece] = []
        for position in 0..<count { pieces.append(try self[position]) }
        return pieces
    }
}

/// A call on several keys between its rounds, whatever its command.
package struct Plan: Sendable {
    /// The index that stands for a shard as a whole.
    package static let wholeShard = Int.max

    private enum State {
        /// One of the commands that `MultiKey` gathers and combines itself.
        case simple
        case spanning(any SpanningCommand)
        case failed(CommandError)
    }

    private var state = State.simple

    package init(_ call: borrowing Call, version: RESPVersion) {
        guard let type = CommandBody.all[Int(call.command.rawValue)]?.spanning else { return }
        do throws(CommandError) {
            state = .spanning(try type.init(call, version: version))
        } catch {
            state = .failed(error)
        }
    }

    /// Reads the keys at these argument indices, which lie on this shard.
    /// - Parameter replyRoom: bytes that the reply may have. Changes are made in full, whatever it is.
    package func read(
        _ call: borrowing Call, keys: [Int], replyRoom: Int = .max, on shard: inout Shard,
        effects: inout EffectLog
    ) -> [(index: Int, image: KeyImage)] {
        switch state {
        case .simple: return keys.isEmpty ? [] : MultiKey.gather(call, keys: keys, on: &shard)
        case .failed: return []
        case .spanning(let command):
            var records = effects.isOn ? effects.beginRecords() : Records()
            let changes = shard.changes
            let images = command.images(call, keys: keys, room: replyRoom, on: &shard, journal: &records)
            if records.isOn { effects.endRecords(&records, of: call, on: &shard) }
            if shard.changes != changes { shard.wakeWaiters(of: call) }
            return images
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

    /// All rounds and writes on one shard.
    static func run(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, effects: inout EffectLog
    ) throws(CommandError) {
        var plan = Plan(call, version: reply.version)
        let keys = Array(call.keyIndices)
        while true {
            let images = plan.read(call, keys: keys, replyRoom: reply.room, on: &shard, effects: &effects)
                .map(\.image)
            guard let writes = plan.decide(call, images, reply: &reply) else { continue }
            for write in writes.filter({ !$0.frees }) + writes.filter(\.frees) {
                guard MultiKey.apply(write, of: call, on: &shard, effects: &effects) else {
                    throw .outOfMemory
                }
            }
            return
        }
    }
}

extension SpanningCommand {
    fileprivate func images(
        _ call: borrowing Call, keys: [Int], room: Int, on shard: inout Shard, journal: inout Records
    ) -> [(index: Int, image: KeyImage)] {
        var images: [(index: Int, image: KeyImage)] = []
        var (command, room) = (self, room)
        var first: (position: Int, piece: Piece)?
        for index in call.command.readsUndeclaredKeys(call.arguments) ? keys + [Plan.wholeShard] : keys {
            var image = KeyImage.missing
            do throws(CommandError) {
                command.replyRoom = room
                var piece = try command.read(call, key: index, on: &shard, journal: &journal)
                room = max(0, room - command.replyBytes(in: piece))
                if var earlier = first.take() {
                    fold(&piece, into: &earlier.piece)
                    (first, image.piece) = (earlier, piece)
                } else {
                    first = (images.count, piece)
                }
            } catch {
                image.error = error
            }
            images.append((index, image))
        }
        if let first { images[first.position].image.piece = first.piece }
        return images
    }

    fileprivate mutating func decide(_ call: borrowing Call, images: [KeyImage], reply: inout ReplyWriter)
        throws(CommandError) -> Decision
    {
        try decide(call, Pieces(images: images), reply: &reply)
    }
}
