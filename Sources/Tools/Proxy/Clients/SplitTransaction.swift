import Commands
import Wire

/// `--split-transactions`: a transaction with keys in several slots, run as one transaction per slot.
///
/// Job queues store a job and then push its ID, so order matters. The slots therefore run in the order of their last
/// commands. Neighbours that end with the same command, as in a bulk write, form a stage and run concurrently. Commands
/// without keys come last. The watched slot comes first, so that nothing runs if a watched key has changed.
final class SplitTransaction {
    /// The commands of one slot.
    final class Group {
        /// Nil for the commands without keys.
        let slot: Slot?
        var commands = ByteBuffer()
        var count = 0
        var last: (position: Int, id: CommandID)?
        /// Its place in the order of running.
        var rank = 0

        init(_ slot: Slot?) { self.slot = slot }
    }

    private static let notRun = "ERR not run: an earlier part of the split transaction failed"

    private var groups: [Slot?: Group] = [:]
    /// For each command, where the replies to its pieces are.
    private var commands: [(places: [(group: Group, index: Int)], merge: ReplyMerge)] = []
    /// The stages that have not begun.
    var waiting: ArraySlice<[Request]> = []
    /// The stage that runs, or ran last.
    var running: [Request] = []

    func add(_ arguments: Arguments, _ spec: CommandSpec, _ slots: [Slot]) {
        guard !slots.allSatisfy({ $0 == slots[0] }), case .eachKey(let merge) = spec.route,
            let pieces = CommandPieces(arguments, spec, slots, merge)
        else {
            let place = nextPlace(in: slots.first, spec.id)
            place.group.commands.append(command: arguments)
            return commands.append(([place], .first))
        }
        var places: [(group: Group, index: Int)] = []
        for piece in pieces.all {
            let place = nextPlace(in: piece.slot, spec.id)
            pieces.write(piece, of: arguments, into: &place.group.commands)
            places.append(place)
        }
        commands.append((places, pieces.merge))
    }

    private func nextPlace(in slot: Slot?, _ id: CommandID) -> (group: Group, index: Int) {
        let group = groups[slot] ?? Group(slot)
        groups[slot] = group
        group.count += 1
        group.last = (commands.count, id)
        return (group, group.count - 1)
    }

    func stages(watching watched: Slot?) -> [[Group]] {
        let others = groups.values.filter { $0.slot != nil && $0.slot != watched }
        var stages: [[Group]] = []
        for group in others.sorted(by: { $0.last?.position ?? 0 < $1.last?.position ?? 0 }) {
            if stages.last?.last?.last?.id == group.last?.id {
                stages[stages.count - 1].append(group)
            } else {
                stages.append([group])
            }
        }
        if let watched { stages.insert([groups[watched] ?? Group(watched)], at: 0) }
        if let keyless = groups[nil] { stages.append([keyless]) }
        for (rank, group) in stages.joined().enumerated() { group.rank = rank }
        return stages
    }

    /// Whether this reply to EXEC says that the commands ran.
    static func hasRun(_ reply: RawSpan) -> Bool {
        guard case .element(let header) = ReplyElement.read(reply, at: 0) else { return false }
        return header.kind == .array && !header.isNull
    }

    /// Writes the reply to the client's EXEC.
    /// - Parameter replies: Those to the EXEC of each group that was sent, by rank.
    func merge(_ replies: [[UInt8]], into out: inout ReplyWriter) -> Bool {
        let ran = replies.map { Self.hasRun($0.span.raw) }
        guard let first = replies.first else { return false }
        // A null or EXECABORT tells the client that nothing has run.
        if !ran.contains(true),
            replies.count == 1 || replies.allSatisfy({ $0.starts(with: "-EXECABORT".utf8) })
        {
            out.buffer.append(first)
            return true
        }
        let results = zip(replies, ran).map { $1 ? ReplyMerge.elements($0) : [] }
        out.array(commands.count)
        for command in commands {
            var pieces: [[UInt8]] = []
            for (group, index) in command.places {
                if group.rank >= replies.count {
                    pieces.append(Array("-\(Self.notRun)\r\n".utf8))
                } else if !ran[group.rank] {
                    pieces.append(replies[group.rank])
                } else if results[group.rank].count == group.count {
                    pieces.append(Array(results[group.rank][index]))
                } else {
                    return false
                }
            }
            guard command.merge.write(pieces, into: &out) else { return false }
        }
        return true
    }
}

extension Router {
    /// The error for a queued command that takes its transaction beyond one slot; nil if that is allowed.
    func obstacleToSplit(_ arguments: Arguments, _ spec: CommandSpec, _ slots: [Slot], of client: Client)
        -> String?
    {
        if !slots.allSatisfy({ $0 == slots[0] }) {
            guard case .eachKey(let merge) = spec.route else { return Self.crossSlot }
            guard CommandPieces(arguments, spec, slots, merge) != nil else {
                return "ERR wrong number of arguments for '\(spec.name)' command"
            }
        }
        let isWatched = client.watch != nil
        if isWatched ? options.splitsWatchedTransactions : options.splitsTransactions { return nil }
        let flag = isWatched ? "--split-watched-transactions" : "--split-transactions"
        return Self.crossSlot + ", or start the proxy with \(flag), which is not atomic"
    }

    func executeSplit(_ transaction: Transaction, under watch: Watch?, of client: Client) {
        let split = SplitTransaction()
        transaction.commands.forEachCommand { split.add($0, $1, slots($0, $1)) }
        let stages = split.stages(watching: watch?.slot).map {
            $0.map { makePart(of: $0, mayRunScripts: transaction.runsScripts, for: client) }
        }
        if transaction.runsScripts { shareScripts(among: Array(stages.joined())) }
        (split.running, split.waiting) = (stages[0], stages.dropFirst())
        let merge = ReplyMerge.custom { split.merge($0, into: &$1) }
        let whole = makeWhole(of: split.running, merge, for: client)
        whole.details.split = split
        client.enqueue(whole, .everything, bytes: stages.reduce(0) { $0 + Self.byteCount(of: $1) })
        guard let watch else { return dispatchParts(of: whole) }
        let watched = split.running[0]
        (watched.state.kind, watched.details.parent, whole.details.partsLeft) = (.watchedExec, whole, 1)
        send(watched, under: watch)
    }

    private func makePart(of group: SplitTransaction.Group, mayRunScripts: Bool, for client: Client)
        -> Request
    {
        let part = makeRequest(for: client)
        if mayRunScripts { part.state.scriptUse = scriptUse(of: group.commands, of: client) }
        part.aim(at: group.slot)
        part.state.leadingReplies = 1 + group.count
        part.command.append(texts: ["MULTI"])
        part.command.append(contentsOf: group.commands)
        part.command.append(texts: ["EXEC"])
        group.commands.clear(keeping: 0)
        return part
    }

    /// Returns false if the transaction has ended: all stages have run, or the last one has failed.
    func beginNextStage(of split: SplitTransaction, _ whole: Request) -> Bool {
        guard split.running.allSatisfy({ SplitTransaction.hasRun($0.reply.bytes) }),
            let stage = split.waiting.popFirst()
        else { return false }
        split.running = stage
        whole.details.parts += stage
        whole.details.partsLeft = stage.count
        for part in stage {
            (part.details.parent, part.state.started) = (whole, now)
            dispatch(part)
        }
        return true
    }
}
