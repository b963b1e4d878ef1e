/// The host and client port of a server. The host is a name or an IP address.
package struct NodeAddress: Hashable, Comparable, Sendable, CustomStringConvertible {
    package var host: String
    package var port: UInt16

    package init(host: String, port: UInt16) { (self.host, self.port) = (host, port) }

    /// Reads `host:port` as a server writes it, where an unknown host is empty and an unknown port is 0. An IPv6 address may stand
    /// in brackets.
    package init?(reported text: Substring) {
        guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[colon...].dropFirst()) else {
            return nil
        }
        let host = text[..<colon]
        let isBracketed = host.first == "[" && host.last == "]"
        self.init(host: String(isBracketed ? host.dropFirst().dropLast() : host), port: port)
    }

    /// Reads an error such as `MOVED 3999 10.0.0.1:6381`. If that names no host, it means the one that has sent it.
    package init?(redirection text: some StringProtocol, by sender: String) {
        let words = String(text).split(separator: " ")
        guard words.count == 3, let named = NodeAddress(reported: words[2]), named.port != 0 else {
            return nil
        }
        self.init(host: named.host.isEmpty ? sender : named.host, port: named.port)
    }

    /// Whether a text can be a host name or an IP address. It then cannot break a line of INFO or redis.conf.
    package static func isHost(_ text: String) -> Bool {
        (1...255).contains(text.utf8.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || ".-_:%".contains($0)) }
    }

    /// For numeric hosts only.
    package var isLoopback: Bool { host.hasPrefix("127.") || host == "::1" || host == "localhost" }

    package var description: String { host.contains(":") ? "[\(host)]:\(port)" : unbracketed }

    /// As Redis writes an address in a reply, also one of IPv6.
    package var unbracketed: String { "\(host):\(port)" }

    package static func < (left: Self, right: Self) -> Bool {
        (left.host, left.port) < (right.host, right.port)
    }
}
