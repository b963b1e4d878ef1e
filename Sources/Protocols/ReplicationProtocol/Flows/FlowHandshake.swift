import Wire

// Between two Coronet nodes of several cores, the stream travels over several connections, called flows.
//
//   replica                                      primary
//   REPLCONF capa eof capa psync2 capa flows  ▶
//                                             ◀  +FLOWS <token> <cores>        any other server: +OK
//   PSYNC id offset                           ▶  a full sync or +CONTINUE, then frames: this is flow 0
//
//   on each further connection, once the replica has its data:
//   PSYNC <token> <number> FLOW [ANYWHERE]    ▶
//                                             ◀  +JOINED, then frames; or +ELSEWHERE

/// A primary's answer to `capa flows`.
package struct FlowOffer: Equatable, Sendable {
    /// Names this link to the connections that join it.
    package let token: String
    package let coreCount: Int

    /// Connections of one link.
    package static var flowsMax: Int { 1024 }

    package init(coreCount: Int, token: String = ReplicationHistory.randomID()) {
        (self.token, self.coreCount) = (token, min(coreCount, Self.flowsMax))
    }

    /// Nil if the reply is not an offer.
    init?(reply: String) throws(ReplicationError) {
        let words = reply.split(separator: " ")
        guard words.first == "+FLOWS" else { return nil }
        guard words.count >= 3, ReplicationHistory.isID(words[1]), let cores = Int(words[2]), cores > 0 else {
            throw ReplicationError("the primary answered REPLCONF with '\(reply.prefix(200))'")
        }
        self.init(coreCount: cores, token: String(words[1]))
    }

    package var status: String { "FLOWS \(token) \(coreCount)" }

    /// Enough for every core on either side to have one.
    package func flowCount(replicaCores: Int) -> Int { min(max(coreCount, replicaCores), Self.flowsMax) }
}

/// A replica's side of adding one connection to a link. One command is outstanding at a time.
package struct FlowHandshake {
    package enum Action: Equatable {
        case send([String])
        /// Frames follow.
        case joined
        /// The kernel has given the connection to a core that has its share. Another connection may do better.
        case reconnect
    }

    package static var joinedStatus: String { "JOINED" }
    package static var elsewhereStatus: String { "ELSEWHERE" }
    /// After so many connections any core will do: a core port, for one, always leads to the same.
    package static var attemptsMax: Int { 32 }

    /// The first has been sent.
    private var commands: ArraySlice<[String]>
    package let firstCommand: [String]

    /// - Parameter attempt: how many connections have been turned away before.
    package init(_ offer: FlowOffer, number: Int, attempt: Int, user: String, password: String) {
        let join =
            ["PSYNC", offer.token, "\(number)", "FLOW"] + (attempt >= Self.attemptsMax ? ["ANYWHERE"] : [])
        let auth = user.isEmpty ? ["AUTH", password] : ["AUTH", user, password]
        commands = password.isEmpty ? [join] : [auth, join]
        firstCommand = commands[0]
    }

    /// Takes the next reply off `input`; nil until all of it is there.
    package mutating func next(from input: inout ByteBuffer) throws(ReplicationError) -> Action? {
        guard let command = commands.first?.first, let line = try input.takeLine() else { return nil }
        commands.removeFirst()
        if let following = commands.first {
            if line.hasPrefix("+") { return .send(following) }
        } else if line == "+" + Self.joinedStatus {
            return .joined
        } else if line == "+" + Self.elsewhereStatus {
            return .reconnect
        }
        throw Handshake.refusal(of: command, line)
    }
}
