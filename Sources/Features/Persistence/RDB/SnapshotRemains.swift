import Logging
import Service
import Reactor

/// What a snapshot leaves in `dir` when its process is killed: `temp-PID.rdb`, which nobody needs and which may be as large as the data.
package enum SnapshotRemains {
    /// A process of another machine or container may share the folder, and none here has its number: then the file is still growing.
    private static let idleSecondsMin: Int64 = 60

    /// What the file of a process is called until it is whole.
    package static func name(of processID: Int32) -> String { "temp-\(processID).rdb" }

    /// Removes what nobody writes any more, and says so.
    /// - Parameter mayOwn: this process has not begun a snapshot yet. Once it has, that may be what has its number.
    /// - Parameter snapshot: `dbfilename`, which stays whatever it is called.
    /// - Returns: after how many seconds there may be more to remove; nil if all is gone.
    package static func remove(
        from folder: String, mayOwn: Bool, besides snapshot: String = "", _ disk: any Disk, _ logger: Logger
    )
        -> Int64?
    {
        guard let entries = try? disk.list(folder) else { return nil }
        var secondsLeft: Int64?
        for entry in entries where entry.name != snapshot && isOrphan(entry.name, mayOwn: mayOwn) {
            let path = "\(folder)/\(entry.name)"
            do throws(DiskError) {
                let idleSeconds = try disk.idleSeconds(path)
                guard idleSeconds >= idleSecondsMin else {
                    let left = min(idleSecondsMin, idleSecondsMin - idleSeconds)
                    secondsLeft = max(secondsLeft ?? 0, left)
                    continue
                }
                try disk.remove(path)
                logger.notice("removed \(path), \(entry.size) bytes: its process was killed while it saved")
            } catch {
                logger.warning("\(path), which a killed process has left, could not be removed: \(error)")
            }
        }
        return secondsLeft
    }

    /// Whether a name is that of a snapshot in the making whose process is gone.
    private static func isOrphan(_ name: String, mayOwn: Bool) -> Bool {
        guard let processID = Int32(name.dropFirst("temp-".count).prefix { $0 != "." }), processID > 0,
            name == self.name(of: processID) || name.hasPrefix("temp-") && name.hasSuffix(".sync.rdb")
        else { return false }
        return processID == ProcessReport.processID ? mayOwn : !ProcessReport.isThere(processID)
    }
}
