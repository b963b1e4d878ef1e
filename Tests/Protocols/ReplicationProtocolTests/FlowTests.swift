import ReplicationProtocol
import Testing
import Wire

/// SplitMix64.
private struct Dice: RandomNumberGenerator {
    var seed: UInt64

    mutating func next() -> UInt64 {
        seed &+= 0x9E37_79B9_7F4A_7C15
        let mixed = (seed ^ seed >> 30) &* 0xBF58_476D_1CE4_E5B9
        let again = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
        return again ^ again >> 31
    }
}

private func encoded(_ words: [String]) -> [UInt8] {
    Array(("*\(words.count)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()).utf8)
}

private func framed(_ bytes: [UInt8], at offset: Int64) -> [UInt8] {
    var buffer = ByteBuffer()
    Frame.appendHeader(for: offset..<offset + Int64(bytes.count), to: &buffer)
    return buffer.bytes.copied() + bytes
}

/// One connection of a replica. Its commands are `ADD id key ...`, `EACH id key ...`, which divides by key, and `SAY`; keys are numbers.
private final class Receiver {
    var input = ByteBuffer()
    var reader: FrameReader
    let coreCount: Int

    init(flow: Int = 0, coreCount: Int = 2) {
        reader = FrameReader(flow: flow, core: flow % coreCount, coreCount: coreCount)
        self.coreCount = coreCount
    }

    func receive(_ bytes: [UInt8]) throws(ReplicationError) -> [Frame] {
        input.append(bytes)
        let coreCount = coreCount
        return try reader.take(from: &input) {
            $0[0].spells("unknown") ? .refuse(reason: "unsupported") : .apply
        } reach: { command, owners in
            guard !command[0].spells("say") else { return .message }
            var cores: [Int] = []
            for index in 2..<command.count { cores.append((Int(command[index].text) ?? 0) % coreCount) }
            guard Set(cores).count == 1 || command[0].spells("each") else { return .serial }
            owners += Set(cores).count == 1 ? [cores[0]] : cores
            return .keys
        }
    }
}

/// The writes that each key has seen, in their order.
private struct History: Equatable {
    var writes: [String: [String]] = [:]

    mutating func apply(_ words: [String], in database: Int) {
        for key in words.dropFirst(2) { writes["\(database)/\(key)", default: []].append(words[1]) }
    }
}

struct FlowSimulationTests {
    /// Commands and blocks.
    private func units(_ dice: inout Dice) -> [[[String]]] {
        let spanningOneIn = [3, 50, 1000][Int.random(in: 0..<3, using: &dice)]
        return (0..<500).map { id in
            let (key, other) = (
                "\(Int.random(in: 0..<12, using: &dice))", "\(Int.random(in: 0..<12, using: &dice))"
            )
            let select = ["SELECT", "\(Int.random(in: 0..<3, using: &dice))"]
            if Int.random(in: 0..<spanningOneIn, using: &dice) == 0 {
                let block = [["MULTI"], ["ADD", "\(id)a", key], select, ["ADD", "\(id)b", other], ["EXEC"]]
                let forms = [block, [["ADD", "\(id)", key, other]], [["EACH", "\(id)", key, other, key]]]
                return forms[Int.random(in: 0..<3, using: &dice)]
            }
            switch Int.random(in: 0..<20, using: &dice) {
            case 0: return [select]
            case 1: return [["PING"]]
            case 2: return [["MULTI"], ["ADD", "\(id)a", key], ["ADD", "\(id)b", key], ["EXEC"]]
            default: return [["ADD", "\(id)", key]]
            }
        }
    }

    private func history(of units: [[[String]]], upTo offset: Int) -> History {
        var (history, database, position) = (History(), 0, 0)
        for words in units.joined() where position < offset {
            position += encoded(words).count
            if words[0] == "SELECT" { database = Int(words[1]) ?? 0 }
            if words[0] == "ADD" || words[0] == "EACH" { history.apply(words, in: database) }
        }
        return history
    }

    /// The cores of a phase run in any order.
    private func apply(_ phase: ApplyPhase, to history: inout History, coreCount: Int, _ dice: inout Dice) {
        #expect(!phase.isSerial || phase.cores.count == 1)
        for core in phase.cores.sorted().shuffled(using: &dice) {
            var isInBlock = false
            for part in phase.parts {
                for number in phase.records(of: part, on: core) {
                    let record = part.frame.records[number]
                    let words = part.frame.arguments[record.arguments].map {
                        let start = record.bytes.lowerBound + Int($0.offset)
                        return String(
                            decoding: part.frame.bytes[start..<start + Int($0.length)], as: UTF8.self)
                    }
                    if words.count == 1 {
                        #expect(phase.isSerial && words[0] == (isInBlock ? "EXEC" : "MULTI"))
                        isInBlock.toggle()
                        continue
                    }
                    let own = words.dropFirst(2).filter {
                        phase.isSerial || (Int($0) ?? 0) % coreCount == core
                    }
                    #expect(
                        phase.isAtomic || words[1].last?.isLetter == isInBlock,
                        "a command has left or entered a block")
                    #expect(
                        own.count == words.count - 2 || !own.isEmpty && phase.isAtomic && words[0] == "EACH")
                    history.apply(words.prefix(2) + own, in: record.database ?? part.database)
                }
            }
            #expect(!isInBlock)
        }
    }

    /// Connections deliver in pieces and overtake each other; a cut loses what is in flight, and the link resumes.
    @Test(arguments: 1...UInt64(24))
    func aReplicaAlwaysHoldsAPrefixOfTheStream(seed: UInt64) throws {
        var dice = Dice(seed: seed)
        let units = units(&dice)
        let pieces = units.map { $0.flatMap(encoded) }
        let stream = Array(pieces.joined())
        let (primaryCores, replicaCores) = (
            Int.random(in: 2...5, using: &dice), Int.random(in: 2...5, using: &dice)
        )
        let flowCount = FlowOffer(coreCount: primaryCores).flowCount(replicaCores: replicaCores)
        var (applied, relayed, database, cutsLeft) = (History(), [UInt8](), 0, 4)
        while relayed.count < stream.count {
            var wires = [[UInt8]](repeating: [], count: flowCount)
            var (unit, offset) = (0, 0)
            while offset < relayed.count { (unit, offset) = (unit + 1, offset + pieces[unit].count) }
            try #require(offset == relayed.count, "the replica stands inside a command or block")
            while unit < pieces.count {
                let count = min(pieces.count - unit, Int.random(in: 1...80, using: &dice))
                let bytes = Array(pieces[unit..<unit + count].joined())
                wires[Int.random(in: 0..<flowCount, using: &dice)] += framed(bytes, at: Int64(offset))
                (unit, offset) = (unit + count, offset + bytes.count)
            }
            let receivers = (0..<flowCount).map { Receiver(flow: $0, coreCount: replicaCores) }
            var merger = FrameMerger(offset: Int64(relayed.count), database: database)
            var deliveries = cutsLeft > 0 ? Int.random(in: 0..<15, using: &dice) : .max
            cutsLeft -= 1
            while deliveries > 0,
                let flow = wires.indices.filter({ !wires[$0].isEmpty }).randomElement(using: &dice)
            {
                deliveries -= 1
                let piece = Array(wires[flow].prefix(Int.random(in: 1...1500, using: &dice)))
                wires[flow].removeFirst(piece.count)
                for frame in try receivers[flow].receive(piece) { try merger.add(frame) }
                while let batch = merger.nextBatch(bytesMax: 3000, isOrdered: deliveries % 7 == 0) {
                    for phase in batch.phases { apply(phase, to: &applied, coreCount: replicaCores, &dice) }
                    for frame in batch.frames { relayed += frame.bytes }
                    database = batch.database
                    #expect(applied == history(of: units, upTo: relayed.count))
                }
            }
            try #require(deliveries == 0 || relayed.count == stream.count, "frames are left over")
        }
        #expect(relayed == stream)
    }
}

struct FrameTests {
    private let write = encoded(["ADD", "1", "0"])

    @Test func aFrameIsWholeOnlyWithItsLastByte() throws {
        let (receiver, bytes) = (Receiver(), framed(write + encoded(["REPLCONF", "GETACK", "*"]), at: 7))
        for byte in bytes.dropLast() { #expect(try receiver.receive([byte]).isEmpty) }
        let frame = try #require(try receiver.receive(Array(bytes.suffix(1))).first)
        #expect(frame.offset == 7 && frame.wantsAck && frame.records.count == 1)
    }

    @Test func writesToSeveralCoresShareAPhaseUnlessOneSpansThem() throws {
        let run = (0..<40).flatMap { encoded(["ADD", "\($0)", "\($0)"]) }
        var merger = FrameMerger(offset: 0, database: 0)
        let bytes = run + encoded(["ADD", "x", "0", "1"]) + write + encoded(["ADD", "y", "2", "3"]) + run
        for frame in try Receiver(flow: 1).receive(framed(bytes, at: 0)) { try merger.add(frame) }
        let phases = merger.nextBatch(bytesMax: 1)?.phases
        #expect(phases?.map(\.isSerial) == [false, true, false])
        #expect(phases?.map(\.cores) == [[0, 1], [1], [0, 1]])
    }

    @Test(arguments: [
        ([["ADD", "1", "0"], ["ADD", "2", "1"]], false, []), ([["EACH", "1", "0", "2"]], false, []),
        ([["EACH", "1", "0", "1"]], true, []),
        ([["MULTI"], ["ADD", "1", "0"], ["ADD", "2", "1"], ["EXEC"]], true, []),
        ([["SAY"], ["ADD", "1", "0"], ["SAY"]], true, [0, 2]),
    ])
    func blocksDividedCommandsAndMessagesMakeAPhaseAtomic(
        commands: [[String]], isAtomic: Bool, messages: [Int]
    ) throws {
        var merger = FrameMerger(offset: 0, database: 0)
        for frame in try Receiver().receive(framed(commands.flatMap(encoded), at: 0)) {
            try merger.add(frame)
        }
        let phases = merger.nextBatch(bytesMax: 1)?.phases ?? []
        #expect(phases.map(\.isSerial) == [false] && phases.map(\.isAtomic) == [isAtomic])
        #expect(phases.flatMap(\.parts).flatMap(\.step.messages) == messages)
    }

    @Test func badFramesAreRefused() {
        let cases: [([UInt8], String)] = [
            (framed([], at: 0), "a frame of 0 bytes"), ([UInt8](repeating: 0xFF, count: 16), "a frame of"),
            (framed(Array(write.dropLast()), at: 0), "ends inside"),
            (framed(write + encoded(["MULTI"]) + write, at: 0), "ends inside"),
            (framed(write + encoded(["UNKNOWN"]), at: 0), "unsupported"),
        ]
        for (bytes, reason) in cases {
            let error = #expect(throws: ReplicationError.self) { try Receiver().receive(bytes) }
            #expect(error?.text.contains(reason) == true)
        }
    }

    @Test(arguments: [Int64(0), 100])
    func anOffsetThatComesTwiceIsRefused(offset: Int64) throws {
        let frame = try Receiver().receive(framed(write, at: offset))[0]
        var merger = FrameMerger(offset: 0, database: 0)
        try merger.add(frame)
        #expect(throws: ReplicationError.self) { try merger.add(frame) }
    }
}

struct FlowScheduleTests {
    @Test func connectionsAreDealtOutToTheCoresEvenly() {
        var schedule = FlowSchedule(coreCount: 3, firstCore: 1)
        let requests = [
            (1, 1, false), (1, 0, false), (1, 2, false), (2, 0, false), (2, 0, true), (3, 2, false),
            (0, 2, true),
        ]
        let answers = requests.map { schedule.admit($0.0, on: $0.1, anywhere: $0.2) }
        #expect(answers == [.elsewhere, .joined, .badNumber, .elsewhere, .joined, .joined, .badNumber])
        #expect(!schedule.maySend(0) && schedule.maySend(1))
    }

    @Test func theFirstConnectionTakesAllFramesUntilTheReplicaHasCaughtUp() {
        var schedule = FlowSchedule(coreCount: 2, firstCore: 0, isCatchingUp: true)
        #expect(schedule.admit(1, on: 1, anywhere: false) == .joined)
        schedule.charge(0, bytes: 1 << 30)
        #expect(schedule.maySend(0) && !schedule.maySend(1) && schedule.nextCore == nil)
        schedule.endCatchUp()
        #expect(schedule.maySend(0) && schedule.maySend(1) && schedule.sentBytes == [1 << 30, 0])
    }

    @Test func theBytesOfOneWritingCoreAreSpread() throws {
        var schedule = FlowSchedule(coreCount: 4, firstCore: 0)
        schedule.start(0)
        for core in 1..<4 { _ = schedule.admit(core, on: core, anywhere: false) }
        for _ in 0..<4000 {
            let sender = try #require(schedule.maySend(0) ? 0 : schedule.nextCore)
            #expect(schedule.maySend(sender))
            schedule.charge(sender, bytes: 10_000)
        }
        #expect(schedule.sentBytes.allSatisfy { abs($0 - 10_000_000) <= FlowSchedule.leadBytesMax })
    }
}

struct FlowHandshakeTests {
    private let offer = FlowOffer(coreCount: 4)

    @Test(arguments: [true, false])
    func framesComeOnlyIfThePrimaryOffersThem(isOffered: Bool) throws {
        var introduction = Handshake.Introduction()
        introduction.acceptsFlows = true
        var handshake = Handshake(introduction)
        var input = ByteBuffer()
        input.append("+PONG\r\n+OK\r\n+OK\r\n+\(isOffered ? offer.status : "OK")\r\n")
        while try handshake.next(from: &input) != nil {}
        #expect(handshake.flowOffer == (isOffered ? offer : nil))
    }

    @Test func aConnectionAuthenticatesAndThenJoins() throws {
        var handshake = FlowHandshake(
            offer, number: 2, attempt: FlowHandshake.attemptsMax, user: "u", password: "p")
        var input = ByteBuffer()
        input.append(Array("+OK\r\n+JOINED\r\nframes".utf8))
        let actions = try (0..<3).map { _ in try handshake.next(from: &input) }
        let rest = input.bytes.text
        #expect(handshake.firstCommand == ["AUTH", "u", "p"])
        #expect(
            actions == [.send(["PSYNC", offer.token, "2", "FLOW", "ANYWHERE"]), .joined, nil]
                && rest == "frames")
    }

    @Test(arguments: ["+ELSEWHERE", "+OK", "-NOAUTH", "+FULLRESYNC"])
    func noOtherAnswerJoins(reply: String) {
        var handshake = FlowHandshake(offer, number: 1, attempt: 0, user: "", password: "")
        var input = ByteBuffer()
        input.append(reply + "\r\n")
        let action = try? handshake.next(from: &input)
        #expect(action == (reply == "+ELSEWHERE" ? .reconnect : nil))
    }
}
