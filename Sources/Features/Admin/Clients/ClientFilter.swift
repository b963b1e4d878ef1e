import Hooks
import Links
import Wire

/// The class of a client, as CLIENT LIST TYPE and CLIENT KILL TYPE name it. Monitors are normal.
package enum ClientKind: Sendable {
    case normal, master, replica, pubsub

    init?(_ word: RawSpan) {
        if word.spells("normal") {
            self = .normal
        } else if word.spells("master") || word.spells("primary") {
            self = .master
        } else if word.spells("replica") || word.spells("slave") {
            self = .replica
        } else if word.spells("pubsub") {
            self = .pubsub
        } else {
            return nil
        }
    }
}

/// Which clients CLIENT LIST or CLIENT KILL means: those that pass every filter. Of a filter that is given twice, the last counts.
package struct ClientFilter: Sendable {
    private enum Test: Sendable {
        case ids(Set<UInt64>)
        case kind(ClientKind)
        case user(UInt64)
        case address(String)
        case localAddress(String)
        case ip(String)
        case ageSecondsMin(Int64)
        case idleSecondsMin(Int64)
        case label(ClientLabel)
        case flags(String)
        case capabilities(String)
        case database(Int)
    }

    private struct Failure: Error {
        let text: String
        init(_ text: String) { self.text = "ERR " + text }
    }

    /// By the filter's name in lower case, with its `not-`.
    private var tests: [String: (test: Test, isNegated: Bool)] = [:]
    /// The IDs as they were given, which is the order of CLIENT LIST.
    private(set) var ids: [UInt64]?
    /// Whether the asking client is left out.
    package private(set) var sparesAsker: Bool
    private let kills: Bool
    /// CLIENT KILL address, which has other replies.
    private var isOldForm = false

    /// One client.
    package init(id: UInt64) {
        (tests, ids, sparesAsker, kills) = (["id": (.ids([id]), false)], [id], false, false)
    }

    /// CLIENT LIST [filter value ...], and CLIENT KILL address | filter value ...
    /// - Parameter userID: Finds a user by name.
    package init?(
        _ arguments: Arguments, userID: ([UInt8]) -> UInt64?, databaseCount: Int = 16,
        reply: inout ReplyWriter
    ) {
        kills = arguments[1].spells("kill")
        sparesAsker = kills
        if kills, arguments.count == 3 {
            (tests["addr"], sparesAsker, isOldForm) = ((.address(arguments[2].text), false), false, true)
            return
        }
        var index = 2
        do throws(Failure) {
            while index < arguments.count { try take(arguments, &index, userID, databaseCount) }
        } catch {
            reply.error(error.text)
            return nil
        }
    }

    /// - Parameter info: called only if a filter needs it.
    package func matches(_ client: ClientTraits, info: () -> ClientInfo) -> Bool {
        tests.values.allSatisfy { Self.passes($0.test, client, info) != $0.isNegated }
    }

    private static func passes(_ test: Test, _ client: ClientTraits, _ info: () -> ClientInfo) -> Bool {
        switch test {
        case .ids(let ids): ids.contains(client.id)
        case .kind(let kind): kind == client.kind
        case .user(let id): id == client.userID
        case .address(let address): address == client.socket.peerAddress
        case .localAddress(let address): address == client.socket.localAddress
        case .ip(let ip): !client.socket.isUnix && ip == SocketAddress.host(of: client.socket.peerAddress)
        case .ageSecondsMin(let seconds): client.ageSeconds >= seconds
        case .idleSecondsMin(let seconds): info().idleMillis / 1000 >= seconds
        case .label(.name(let word)): !word.isEmpty && word == info().name
        case .label(.libraryName(let word)): !word.isEmpty && word == info().library.name
        case .label(.libraryVersion(let word)): !word.isEmpty && word == info().library.version
        case .flags(let letters): Set(letters).isSubset(of: info().flagLetters)
        case .capabilities(let letters): Set(letters).isSubset(of: info().capabilityLetters)
        case .database(let number): number == info().database
        }
    }

    package func write(killed count: Int, to reply: inout ReplyWriter) {
        guard isOldForm else { return reply.integer(count) }
        if count > 0 { reply.ok() } else { reply.error("ERR No such client") }
    }

    // MARK: Parsing

    /// Reads the filter at `index`, and moves on to the next.
    private mutating func take(
        _ arguments: Arguments, _ index: inout Int, _ userID: ([UInt8]) -> UInt64?, _ databaseCount: Int
    )
        throws(Failure)
    {
        guard index + 1 < arguments.count else { throw Failure("syntax error") }
        let (name, value) = (arguments[index].extracting(first: 16).text.lowercased(), arguments[index + 1])
        let isNegated = name.hasPrefix("not-")
        if name == "id" || name == "not-id" {
            let listed = try takeIDs(arguments, &index)
            if !isNegated { ids = listed }
            return tests[name] = (.ids(Set(listed)), isNegated)
        }
        index += 2
        if name == "skipme", value.spells("yes") || value.spells("no") {
            return sparesAsker = value.spells("yes")
        }
        tests[name] = (try Self.test(name, isNegated: isNegated, value, userID, databaseCount), isNegated)
    }

    private func takeIDs(_ arguments: Arguments, _ index: inout Int) throws(Failure) -> [UInt64] {
        var listed: [UInt64] = []
        index += 1
        while index < arguments.count, let id = Decimal.parse(arguments[index]) {
            guard id > 0 || !kills else { throw Failure("client-id should be greater than 0") }
            // No client has the ID 0.
            listed.append(UInt64(max(0, id)))
            index += 1
        }
        if kills, listed.isEmpty { throw Failure("client-id should be greater than 0") }
        if !kills, listed.isEmpty || index == arguments.count - 1 { throw Failure("Invalid client ID") }
        return listed
    }

    private static func test(
        _ name: String, isNegated: Bool, _ value: RawSpan, _ userID: ([UInt8]) -> UInt64?,
        _ databaseCount: Int
    )
        throws(Failure) -> Test
    {
        let shown = value.extracting(first: 128).text
        switch isNegated ? String(name.dropFirst(4)) : name {
        case "type":
            guard let kind = ClientKind(value) else { throw Failure("Unknown client type '\(shown)'") }
            return .kind(kind)
        case "user":
            guard let id = userID(value.copied()) else { throw Failure("No such user '\(shown)'") }
            return .user(id)
        case "addr": return .address(value.text)
        case "laddr": return .localAddress(value.text)
        case "ip": return .ip(value.text)
        case "name": return .label(.name(value.copied()))
        case "lib-name": return .label(.libraryName(value.copied()))
        case "lib-ver": return .label(.libraryVersion(value.copied()))
        case "maxage" where !isNegated: return .ageSecondsMin(try seconds(value, name))
        case "idle" where !isNegated: return .idleSecondsMin(try seconds(value, name))
        case "flags", "capa":
            let isFlags = name.hasSuffix("flags")
            // `d` is missing: only the owners of a client's watched keys know it.
            guard Set(value.text).isSubset(of: isFlags ? "OSMPxbtRBcuAUreTIiEN" : "r") else {
                let filter = isNegated ? name.uppercased() : "provided"
                throw Failure("Unknown \(isFlags ? "flags" : "capa") found in the \(filter) filter: \(shown)")
            }
            let letters = String(Set(value.text))
            return isFlags ? .flags(letters) : .capabilities(letters)
        case "db":
            guard let number = Decimal.parse(value) else {
                throw Failure("\(name.uppercased()) is not an integer or out of range")
            }
            guard 0..<databaseCount ~= Int(number) else {
                throw Failure("\(name.uppercased()) number should be between 0 and \(databaseCount - 1)")
            }
            return .database(Int(number))
        default: throw Failure("syntax error")
        }
    }

    private static func seconds(_ value: RawSpan, _ name: String) throws(Failure) -> Int64 {
        guard let seconds = Decimal.parse(value) else {
            throw Failure("\(name) is not an integer or out of range")
        }
        guard seconds > 0 else { throw Failure("\(name) should be greater than 0") }
        return seconds
    }
}
