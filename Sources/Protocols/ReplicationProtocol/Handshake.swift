import Wire

/// A replica's side of the conversation up to the primary's reply to PSYNC. One command is outstanding at a time.
package struct Handshake {
    /// What the replica says about itself.
    package struct Introduction {
        package var user = ""
        package var password = ""
        package var announcedHost = ""
        package var announcedPort: UInt16 = 0
        /// What it holds; nil asks for a full sync.
        package var position: (id: String, offset: Int64)?
        /// Asks the other side, its replica so far, to take over.
        package var isFailover = false
        /// It can take the stream over several connections.
        package var acceptsFlows = false
        /// What the primary must pass before it is sent PSYNC.
        package var check = PrimaryCheck()

        package init() {}
    }

    package enum Action: Equatable {
        case send([String])
        case fullSync(id: String, offset: Int64)
        /// The stream resumes, under this ID from now on.
        case resume(id: String)
    }

    /// The first has been sent.
    private var commands: ArraySlice<[String]>
    private let knownID: String?
    private var check: PrimaryCheck
    /// A command of `check` is outstanding, and PSYNC has not been sent.
    private var isChecking = false
    /// Set if the stream will come in frames.
    package private(set) var flowOffer: FlowOffer?
    /// The primary will say when this replica has caught up.
    package private(set) var announcesCatchUp = false

    package static var firstCommand: [String] { ["PING"] }

    package init(_ replica: Introduction) {
        (knownID, check) = (replica.position?.id, replica.check)
        commands = [Self.firstCommand]
        if !replica.password.isEmpty {
            commands.append(
                replica.user.isEmpty ? ["AUTH", replica.password] : ["AUTH", replica.user, replica.password])
        }
        commands.append(["REPLCONF", "listening-port", "\(replica.announcedPort)"])
        if !replica.announcedHost.isEmpty {
            commands.append(["REPLCONF", "ip-address", replica.announcedHost])
        }
        // Valkey sends hash fields that expire only to a replica that reads its RDB version 80.
        // A Coronet primary recognizes Coronet by the version coming before the capabilities.
        commands.append(["REPLCONF", "version", "9.0.0"])
        commands.append(
            ["REPLCONF", "capa", "eof", "capa", "psync2", "capa", CatchUpProgress.capability]
                + (replica.acceptsFlows ? ["capa", Frame.probeCapability, "capa", "flows"] : []))
        // PSYNC names the first byte that is wanted, counting from 1.
        let psync = ["PSYNC", knownID ?? "?", replica.position.map { "\($0.offset + 1)" } ?? "-1"]
        commands.append(replica.isFailover ? psync + ["FAILOVER"] : psync)
    }

    /// Takes the next reply off `input`; nil until all of it is there.
    package mutating func next(from input: inout ByteBuffer) throws(ReplicationError) -> Action? {
        if isChecking { return try check.takeReply(from: &input) ? checkOrAskForStream() : nil }
        guard let command = commands.first?.first, let line = try input.takeLine() else { return nil }
        let answered = commands.removeFirst()
        if answered.starts(with: ["REPLCONF", "capa"]) {
            if answered.last == "flows" { flowOffer = try FlowOffer(reply: line) }
            announcesCatchUp = line.hasPrefix("+") && line.hasSuffix(" " + CatchUpProgress.offer)
        }
        guard let following = commands.first else { return try outcome(line) }
        let isTolerated =
            switch command {
            case "PING": line.hasPrefix("-NOAUTH") || line.hasPrefix("-NOPERM")
            case "REPLCONF": line.hasPrefix("-")
            default: false
            }
        guard line.hasPrefix("+") || isTolerated else { throw Self.refusal(of: command, line) }
        return commands.count == 1 ? checkOrAskForStream() : .send(following)
    }

    private mutating func checkOrAskForStream() -> Action? {
        isChecking = check.command != nil
        return (check.command ?? commands.first).map { .send($0) }
    }

    private func outcome(_ line: String) throws(ReplicationError) -> Action {
        let words = line.split(separator: " ")
        if words.count == 3, words[0] == "+FULLRESYNC", ReplicationHistory.isID(words[1]),
            let offset = Int64(words[2]),
            (0...Int64.max / 2).contains(offset)
        {
            return .fullSync(id: String(words[1]), offset: offset)
        }
        if words.first == "+CONTINUE", let knownID {
            if words.count == 1 { return .resume(id: knownID) }
            if ReplicationHistory.isID(words[1]) { return .resume(id: String(words[1])) }
        }
        throw Self.refusal(of: "PSYNC", line)
    }

    static func refusal(of command: String, _ line: String) -> ReplicationError {
        let hint = command == "AUTH" || line.hasPrefix("-NOAUTH") ? " (check masterauth)" : ""
        return ReplicationError("the primary answered \(command) with '\(line.prefix(200))'\(hint)")
    }
}

extension ByteBuffer {
    private static var lineBytesMax: Int { 4096 }

    /// Removes and returns the first line that is not empty: a busy primary sends empty ones as a sign of life.
    mutating func takeLine() throws(ReplicationError) -> String? {
        var start = 0
        while start < count, bytes.byte(at: start) == 0x0A { start += 1 }
        removePrefix(start)
        for end in 0..<min(count, Self.lineBytesMax) where bytes.byte(at: end) == 0x0A {
            let line = bytes.extracting(0..<(bytes.byte(at: end - 1) == 0x0D ? end - 1 : end)).text
            removePrefix(end + 1)
            return line
        }
        guard count < Self.lineBytesMax else {
            throw ReplicationError("the primary sent a line of more than \(Self.lineBytesMax) bytes")
        }
        return nil
    }
}
