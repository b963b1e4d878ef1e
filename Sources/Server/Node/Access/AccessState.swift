import Access
import Configuration
import Reactor
import Synchronization

extension Connection.Flags {
    /// Its user may not do everything, so each request is checked.
    static var restricted: Self { Self(rawValue: 1 << 32) }
    /// The users changed while its transaction was executing; it takes the change at the end.
    static var staleUser: Self { Self(rawValue: 1 << 33) }
}

/// The node's users and its ACL log, for any thread. A core reads its own copy of the users, `tuning.access.users`.
///
/// The users are part of the node's `SettingsStore`, so that CONFIG SET requirepass and ACL SETUSER take one lock.
struct SharedAccess: Sendable {
    fileprivate let node: NodeContext

    var users: UserTable { node.configuration.withLock { $0.users } }

    /// Who a caller without credentials is; nil if it must log in.
    var anonymousUser: User? { users.anonymousUser }

    /// Denials since the start or CONFIG RESETSTAT.
    var totals: [Denial.Reason: Int] { node.accessLog.withLock { $0.totals } }

    /// Nil for an unknown or disabled user, and for a wrong password.
    func authenticate(name: [UInt8], password: [UInt8]) -> User? {
        users.authenticate(name: name, password: password)
    }

    /// Adds to the ACL log.
    func record(_ denial: Denial, user: String, context: AccessLog.Context, client: String) {
        let entriesMax = node.configuration.withLock { AccessSettings($0).logEntriesMax }
        let now = SystemClock.wallNanos / 1_000_000
        node.accessLog.withLock {
            $0.record(
                denial, user: user, context: context, client: client, nowMillis: now, entriesMax: entriesMax)
        }
    }
}

extension NodeContext {
    var access: SharedAccess { SharedAccess(node: self) }
}
