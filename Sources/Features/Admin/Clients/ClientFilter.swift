import Access
import Hooks
import Wire

/// The class of a client, as CLIENT LIST TYPE and CLIENT KILL TYPE name it. Monitors are normal.
package enum ClientKind: Sendable {
    case normal, master, replica, pubsub

    init?(_ word: RawSpan) {
        if word.spells("normal") {
            self = .normal
        } else if word.spells("master") {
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

/// Which clients CLIENT KILL means: those that fit all that is given.
package struct ClientFilter: Sendable {
    var id: UInt64?
    var address: String?
    var localAddress: String?
    var kind: ClientKind?
    var userID: UInt64?
    /// Seconds since it connected, at least.
    var ageSecondsMin: Int64?
    /// Whether the asking client is spared.
    package private(set) var sparesAsker = true
    /// CLIENT KILL address, which has other replies.
    private var isOldForm = false

    /// CLIENT KILL address | filter value ...
    package init?(_ arguments: Arguments, users: UserTable, reply: inout ReplyWriter) {
        if arguments.count == 3 {
            (address, sparesAsker, isOldForm) = (arguments[2].text, false, true)
            return
        }
        var index = 2
        while index < arguments.count {
            guard index + 1 < arguments.count else {
                reply.syntaxError()
                return nil
            }
            guard take(arguments[index], arguments[index + 1], users, reply: &reply) else {
                return nil
            }
            index += 2
        }
    }

    package func matches(_ client: ClientTraits) -> Bool {
        if let id, id != client.id { return false }
        if let kind, kind != client.kind { return false }
        if let userID, userID != client.userID { return false }
        if let ageSecondsMin, client.ageSeconds < ageSecondsMin { return false }
        if let address, address != client.socket.peerAddress { return false }
        if let localAddress, localAddress != client.socket.localAddress { return false }
        return true
    }

    package func write(killed count: Int, to reply: inout ReplyWriter) {
        guard isOldForm else { return reply.integer(count) }
        if count > 0 { reply.ok() } else { reply.error("ERR No such client") }
    }

    private mutating func take(
        _ name: RawSpan, _ value: RawSpan, _ users: UserTable, reply: inout ReplyWriter
    ) -> Bool {
        if name.spells("id") {
            guard let id = Decimal.parse(value), id > 0 else {
                return refuse("ERR client-id should be greater than 0", &reply)
            }
            self.id = UInt64(id)
        } else if name.spells("maxage") {
            guard let age = Decimal.parse(value) else {
                return refuse("ERR maxage is not an integer or out of range", &reply)
            }
            guard age > 0 else { return refuse("ERR maxage should be greater than 0", &reply) }
            ageSecondsMin = age
        } else if name.spells("type") {
            kind = ClientKind(value)
            guard kind != nil else {
                reply.error("ERR Unknown client type '", quoting: value, "'")
                return false
            }
        } else if name.spells("addr") {
            address = String(decoding: value.copied(), as: UTF8.self)
        } else if name.spells("laddr") {
            localAddress = String(decoding: value.copied(), as: UTF8.self)
        } else if name.spells("user") {
            userID = users[value.copied()]?.id
            guard userID != nil else {
                reply.error("ERR No such user '", quoting: value, "'")
                return false
            }
        } else if name.spells("skipme"), value.spells("yes") || value.spells("no") {
            sparesAsker = value.spells("yes")
        } else {
            return refuse("ERR syntax error", &reply)
        }
        return true
    }

    private func refuse(_ text: StaticString, _ reply: inout ReplyWriter) -> Bool {
        reply.error(text)
        return false
    }
}
