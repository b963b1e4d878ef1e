import Commands
import Wire

/// A command such as MGET or DEL, cut into one command per slot or endpoint.
struct CommandPieces {
    struct Piece {
        /// That of its first key.
        let slot: Slot
        var spansSlots = false
        /// Positions among the command's keys.
        var keys: [Int] = []
    }

    let all: [Piece]
    /// Makes the command's reply from those of `all`.
    let merge: ReplyMerge
    private let first: Int
    private let step: Int

    /// Nil if a key lacks its value.
    /// - Parameter endpoint: Slots with the same one share a piece. Nil gives a slot a piece of its own.
    init?(
        _ arguments: Arguments, _ spec: CommandSpec, _ slots: [Slot], _ merge: Merge,
        endpoint: (Slot) -> Int? = { _ in nil }
    ) {
        (first, step) = (Int(spec.keyRange.first), Int(spec.keyRange.step))
        guard first + slots.count * step == arguments.count else { return nil }
        var (pieces, pieceOfKey) = ([Piece](), [Int]())
        var (ofEndpoint, ofSlot) = ([Int?](), [Slot: Int]())
        pieceOfKey.reserveCapacity(slots.count)
        for (key, slot) in slots.enumerated() {
            let piece: Int
            if let endpoint = endpoint(slot) {
                while ofEndpoint.count <= endpoint { ofEndpoint.append(nil) }
                piece = ofEndpoint[endpoint] ?? pieces.count
                ofEndpoint[endpoint] = piece
            } else {
                piece = ofSlot[slot] ?? pieces.count
                ofSlot[slot] = piece
            }
            if piece == pieces.count { pieces.append(Piece(slot: slot)) }
            if pieces[piece].slot != slot { pieces[piece].spansSlots = true }
            pieces[piece].keys.append(key)
            pieceOfKey.append(piece)
        }
        all = pieces
        self.merge = merge == .gather ? .gather(pieceOfKey) : merge == .sum ? .sum : .first
    }

    func write(_ piece: Piece, of arguments: Arguments, into buffer: inout ByteBuffer) {
        buffer.write { writer in
            writer.array(first + piece.keys.count * step)
            for index in 0..<first { writer.bulk(arguments[index]) }
            for key in piece.keys {
                for offset in 0..<step { writer.bulk(arguments[first + key * step + offset]) }
            }
        }
    }
}

extension ByteBuffer {
    /// Calls `body` with each command that the proxy has accepted and encoded here.
    func forEachCommand(_ body: (Arguments, CommandSpec) -> Void) {
        let limits = RequestParser.Limits(
            maxBulkLength: count, maxRequestLength: count, isAuthenticated: true)
        var parser = RequestParser()
        var used = 0
        while used < count {
            let rest = bytes.from(used)
            var ranges: [ArgumentRange] = []
            guard case .request(let length) = parser.next(rest, limits: limits, appendingTo: &ranges) else {
                preconditionFailure("the proxy has encoded a command that it cannot parse")
            }
            used += length
            let found = ranges
            let arguments = Arguments(bytes: rest, ranges: found.span)
            var refusal = ReplyWriter()
            switch CommandTable.resolve(arguments, reply: &refusal) {
            case .command(let id): body(arguments, CommandTable.spec(of: id))
            case .subcommand(_, let id): body(arguments, CommandTable.spec(of: id))
            case .refused: preconditionFailure("the proxy has accepted a command that the table refuses")
            }
        }
    }
}
