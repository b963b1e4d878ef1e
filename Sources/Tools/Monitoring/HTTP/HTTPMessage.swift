/// The parts of a GET or HEAD request that the metrics port looks at.
package struct HTTPRequest {
    package struct Login: Equatable {
        package let user: [UInt8]
        package let password: [UInt8]
    }

    var path: String
    var host: String?
    var origin: String?
    /// A reverse proxy has passed it on, so the peer's address says nothing about the caller.
    package var isForwarded = false
    /// From HTTP Basic authentication.
    package var login: Login?
    /// The connection's socket.
    package var descriptor: Int32 = -1

    /// Whether the Host header names this server in a way that no other web site can claim. A page that has pointed its
    /// own domain at this server (DNS rebinding) sends that domain.
    func isAddressedDirectly(hostname: String?) -> Bool {
        guard let host = host?.lowercased() else { return false }
        if host.first == "[" { return true }
        let name = host.prefix { $0 != ":" }
        let numbers = name.split(separator: ".", omittingEmptySubsequences: false)
        return name == "localhost" || !name.isEmpty && name == hostname?.lowercased() ?? ""
            || numbers.count == 4 && numbers.allSatisfy { UInt8($0) != nil }
    }
}

struct HTTPResponse {
    var status: UInt32 = 200
    var contentType = "text/plain; charset=utf-8"
    var headers: [String: String] = [:]
    var body: String
}
