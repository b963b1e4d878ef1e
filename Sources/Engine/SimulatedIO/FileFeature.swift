/// What some file systems lack, although Redis can save on them. A `SimulatedDisk` refuses those in its `missingFeatures`.
///
/// `IORing` itself does without `RWF_DONTCACHE`, and ignores the outcome of hints, so its callers never miss those.
package enum FileFeature: CaseIterable, Sendable {
    case preallocation, truncation, hardLinks, locks, freeSpace
    /// A write anywhere but at the end of its file.
    case randomWrites
    /// Opening a file for writing while it is open.
    case secondWriter
    case renamingOpenFiles
    /// As on SMB, the attempt removes the file that is open.
    case replacingOpenFiles
    case openingFolders, syncingFolders
}
