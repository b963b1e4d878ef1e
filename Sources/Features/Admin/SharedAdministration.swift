import Access
import Configuration
import Hooks
import Reactor
import Synchronization

/// What administration keeps for the whole node. Shared by all cores and the metrics thread.
package final class SharedAdministration: Sendable {
    /// Includes the users, so that CONFIG SET requirepass and ACL SETUSER take one lock.
    package let settings: SharedSettings
    /// Runs ACL SAVE, ACL LOAD and CONFIG REWRITE one after the other. They have a thread of their own, so that a stalled
    /// configuration file does not hold up the AOF or a snapshot.
    package let fileThread = DiskThread(
        HoldPoint("config-files", diskTask: "answer for dir, or for a configuration or ACL file"))
    package let metrics = ReportExchange()
    /// A transaction that changes the node has its turn. One runs at a time.
    package let isChanging = Atomic(false)

    /// Nil without `aclfile`, which only the start can set.
    let aclPath: String?
    let files: ConfigFiles
    let accessLog = Mutex(AccessLog())
    let slowLogIDs = PaddedCounter()
    let largeLogIDs = PaddedCounter()
    /// The current or last HOTKEYS START. Only that command takes the lock.
    let profileSession = Mutex<ProfileSession?>(nil)
    /// The last look at the files, and when the next is due; nil while one is under way.
    let probe = Mutex<(found: FileProbe, due: Instant?)>((FileProbe(), .past))

    package init(_ store: SettingsStore, files: ConfigFiles = .system) {
        (settings, aclPath, self.files) = (SharedSettings(store), store.aclPath, files)
    }

    /// Denials since the start or CONFIG RESETSTAT.
    var denials: [Denial.Reason: Int] { accessLog.withLock { $0.totals } }

    func resetStatistics() { accessLog.withLock { $0.totals = [:] } }

    /// Adds to the ACL log, which keeps `entriesMax` entries.
    package func record(
        _ denial: Denial, user: String, context: AccessLog.Context, client: String, entriesMax: Int
    ) {
        let now = SystemClock.wallNanos / 1_000_000
        accessLog.withLock {
            $0.record(
                denial, user: user, context: context, client: client, nowMillis: now, entriesMax: entriesMax)
        }
    }
}
