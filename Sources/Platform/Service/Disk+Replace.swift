import Configuration
import Reactor

extension Disk {
    /// Replaces a small file atomically and durably. Blocks.
    package func replaceFile(_ path: String, with text: String) -> DiskError? {
        do throws(DiskError) {
            try write(path + ".tmp", Array(text.utf8))
            try rename(path + ".tmp", to: path)
            try syncFolder(parentFolder(of: path))
            return nil
        } catch {
            return error
        }
    }
}
