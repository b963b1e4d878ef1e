import Configuration
import Durability
import Reactor

/// Whether a node could start from the data files in the working directory. Changes none of them.
package enum StartCheck {
    /// Why it could not; nil if it could.
    /// - Parameters:
    ///   - isInUse: a node is running on these files and will change them, so only their permissions count.
    ///   - load: loads the files that a start would, and returns why that has failed.
    package static func obstacle(_ settings: Settings, isInUse: Bool, load: (TrialLoad) -> String?) -> String?
    {
        let disk = SystemDisk()
        let folder = AOFFolder(
            name: settings.log.folderName, names: LogNames(stem: settings.log.fileName), disk: disk)
        if settings.log.isOn, isInUse {
            do throws(DiskError) { _ = try disk.list(folder.path) } catch {
                if error != .notFound { return "\(folder.path) cannot be read: \(error)" }
            }
            return nil
        }
        // The start completes or removes an AOF whose first manifest was being written.
        if settings.log.isOn, (try? disk.size(folder.path(of: folder.names.temporaryManifest))) == nil {
            let inspector = LogInspector(
                folder: folder.path, names: folder.names, singlePath: folder.names.stem, disk: disk)
            var report = inspector.inspect(
                wantsLog: true, loadsTruncated: settings.log.loadsTruncated, snapshot: .none)
            if report.findings.log == .single { inspector.inspectAdopted(&report) }
            let decision = report.findings.decision
            if decision.outcome == .refuse {
                return "append-only file: " + (report.problems.map { $0 + ". " }.joined())
                    + AOFStart.remedy(decision.row, settings, folder)
            }
            if decision.outcome != .empty { return load(TrialLoad(report.files)) }
        }
        let path = settings.snapshotFile
        do throws(DiskError) {
            _ = try disk.read(path, from: 0, count: 1)
            return isInUse ? nil : load(TrialLoad(snapshot: path, size: try disk.size(path)))
        } catch {
            return error == .notFound ? nil : "\(path) cannot be accessed: \(error)"
        }
    }
}
