import FoundationEssentials

/// One key in etcd: read, compare-and-swap, watch. After an error the next call goes to the next endpoint.
final class EtcdKey {
    struct Snapshot {
        let value: Data?
        /// The revision of the key's last change; 0 if it does not exist.
        let modified: Int64
        /// The revision of the whole store.
        let revision: Int64
    }

    /// The gateway writes 64-bit numbers as strings, and leaves out what is empty or false.
    private struct Response: Decodable {
        struct Header: Decodable { let revision: String? }
        struct Pair: Decodable {
            let value: Data?
            let modRevision: String
        }

        let header: Header?
        let kvs: [Pair]?
        let succeeded: Bool?
        let token: String?
        let message: String?
    }

    private let options: EtcdOptions
    private let session: HTTPSession
    private let keyField: String
    private var endpoint = 0
    private var token: String?

    init(_ options: EtcdOptions) throws {
        self.options = options
        session = try HTTPSession(options)
        keyField = #""key":"\#(Data(options.key.utf8).base64EncodedString())""#
    }

    func read() throws -> Snapshot {
        let response = try withLogin { try call("kv/range", "{\(keyField)}") }
        let pair = response.kvs?.first
        return Snapshot(
            value: pair?.value, modified: Int64(pair?.modRevision ?? "") ?? 0,
            revision: Int64(response.header?.revision ?? "") ?? 0)
    }

    /// Returns false if the key has changed since `snapshot`.
    func replace(_ snapshot: Snapshot, with value: Data) throws -> Bool {
        let body = """
            {"compare":[{\(keyField),"target":"MOD","result":"EQUAL","mod_revision":"\(snapshot.modified)"}],
             "success":[{"request_put":{\(keyField),"value":"\(value.base64EncodedString())"}}]}
            """
        return try withLogin { try call("kv/txn", body) }.succeeded == true
    }

    /// Returns when the key has changed since `snapshot`, when that revision has been compacted, or after 30 seconds.
    /// The first line of the response confirms the watch, and any second line is a reason to read the key again.
    func waitForChange(since snapshot: Snapshot) throws {
        let body = #"{"create_request":{\#(keyField),"start_revision":"\#(snapshot.revision &+ 1)"}}"#
        _ = try withLogin { try session.post(url("watch"), body: body, token: token, seconds: 30, lines: 2) }
    }

    private func withLogin<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            if token == nil, let user = options.user {
                let name = user.prefix { $0 != ":" }
                let login = ["name": String(name), "password": String(user.dropFirst(name.count + 1))]
                token = try call(
                    "auth/authenticate", String(decoding: JSONEncoder().encode(login), as: UTF8.self)
                ).token
            }
            return try body()
        } catch {
            let failure = EtcdError("etcd at \(options.endpoints[endpoint]): \(error)")
            (endpoint, token) = ((endpoint + 1) % options.endpoints.count, nil)
            throw failure
        }
    }

    private func call(_ method: String, _ body: String) throws -> Response {
        let bytes = try session.post(url(method), body: body, token: token, seconds: 5)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let response = try? decoder.decode(Response.self, from: Data(bytes))
        if let response, response.header != nil { return response }
        let start = String(decoding: bytes.prefix(200), as: UTF8.self)
        throw EtcdError(response?.message ?? "unexpected response \(start.debugDescription)")
    }

    private func url(_ method: String) -> String { "\(options.endpoints[endpoint])/v3/\(method)" }
}
