import Access
import CommandSpecs
import Configuration
import Hooks
import Links
import Monitoring

extension NodeMetrics {
    /// The names that HOTKEYS would give this caller on the node's plain port.
    func keyAccess(for request: HTTPRequest) -> KeyAccess {
        let store = node.admin.settings.withLock { $0 }
        let settings = Settings(store)
        // Without a plain port, clients need a certificate or the Unix socket, and no secret may travel in the clear.
        guard settings.port != 0, !store.renames.hidden.contains(.hotkeys) else { return .refused }
        let isLocal = !request.isForwarded && SocketAddress.isLoopback(peerOf: request.descriptor)
        if settings.protectedMode, store.users.defaultUser.needsNoPassword, !isLocal { return .refused }

        var caller = store.users.anonymousUser
        if let login = request.login {
            let name = login.user.isEmpty ? Array("default".utf8) : login.user
            caller = store.users.authenticate(name: name, password: login.password)
            guard caller != nil else {
                node.admin.record(
                    .failedLogin, user: String(decoding: name.prefix(256), as: UTF8.self), context: .toplevel,
                    client: "addr=\(SocketAddress.peer(of: request.descriptor)) name=metrics-port",
                    entriesMax: settings.access.logEntriesMax)
                return .wrongLogin
            }
        }
        guard let user = caller, user.mayRun(CommandID.hotkeys) else { return .needsLogin }
        // The hot keys come from all databases.
        return .granted { key in !user.limitsDatabases && user.mayRead(key: key.span.raw) }
    }
}
