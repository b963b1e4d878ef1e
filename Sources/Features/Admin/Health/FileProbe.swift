import Configuration
import Reactor
import Service

/// What a node's files said at the last look. Made on the file thread, so that INFO never waits for a disk.
struct FileProbe: Sendable {
    /// Of `dir`.
    var freeBytes: Int?
    var directoryRefusal: String?
    var memoryLimitBytes: UInt64?
    /// The settings that a restart would give. Nil if they are unknown.
    var next: SettingsStore?
    /// Which kind of file would stop a restart.
    var brokenFile: String?
    var haveUsersChanged = false
}

extension FileProbe {
    init(_ store: SettingsStore, files: ConfigFiles) {
        self.init()
        directoryRefusal = ConfigFiles.writeRefusal(ofFolder: store["dir"])?.text
        // A failure shows as the directory's refusal.
        freeBytes = try? SystemDisk().freeBytes(in: store["dir"])
        memoryLimitBytes = ControlGroups.current.memoryBytes
        do {
            next = try ConfigLoad.runAgain(store, files: files)
        } catch {
            brokenFile = "its configuration or ACL file has an error or cannot be read"
        }
        guard let next else { return }
        // OpenSSL opens these itself, and would wait for a pipe.
        let tlsFiles = Directive.all.map(\.name).filter { $0.hasPrefix("tls-") && $0.hasSuffix("-file") }
        if !tlsFiles.contains(where: { ConfigFiles.isStream(next[$0]) }), (try? TLSContexts(next)) == nil {
            brokenFile = "its certificate, key or CA files cannot be used"
        }
        if store.file != nil || store.aclPath != nil {
            haveUsersChanged = Set(store.users.all.map(\.line)) != Set(next.users.all.map(\.line))
        }
    }
}

extension SharedAdministration {
    private static let probePauseMillis: ClosedRange<UInt64> = 2000...60_000

    /// Has the file thread look at the files, unless it has just done so or is still at it.
    func probeFilesIfDue() {
        let isDue = probe.withLock { state in
            guard let due = state.due, SystemClock.monotonic >= due else { return false }
            state.due = nil
            return true
        }
        if isDue { fileThread.perform { self.probeFiles() } }
    }

    /// On the file thread.
    func probeFiles() {
        let before = ProcessReport.threadTime
        let found = FileProbe(settings.withLock { $0 }, files: files)
        let (after, end) = (ProcessReport.threadTime, SystemClock.monotonic)
        // Large files are read less often, so that this takes at most a five-hundredth of one CPU.
        let pause = UInt64(clamping: (after.user + after.system) - (before.user + before.system)) / 2
        let limits = Self.probePauseMillis
        probe.withLock {
            $0 = (found, end.advanced(byMillis: min(max(pause, limits.lowerBound), limits.upperBound)))
        }
    }
}
