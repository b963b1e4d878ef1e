import Glibc

/// The file system as configuration needs it: a value, so that tests bring their own.
package struct ConfigFiles: Sendable {
    /// Why the file system said no.
    package struct Refusal: Error, Equatable, Sendable {
        /// The operating system's words: `No such file or directory`.
        package let text: String

        package init(text: String) { self.text = text }

        static let stream = Refusal(text: "a pipe or a device cannot be read twice")
    }

    /// A file's bytes. The path `-` is standard input.
    package var read: @Sendable (_ path: String) -> Result<[UInt8], Refusal>
    /// The paths that match a shell pattern, sorted.
    package var match: @Sendable (_ pattern: String) -> [String]
    /// Nil when the path is a folder one can enter; else why not.
    var folderRefusal: @Sendable (_ path: String) -> Refusal?
    /// Puts bytes in the place of a file, all or nothing, lasting.
    package var replace: @Sendable (_ path: String, _ bytes: [UInt8]) -> Result<Void, Refusal>
    /// Like `read`, but answers `Refusal.stream` for a pipe or a device. Nil where there are none.
    var readAgain: (@Sendable (_ path: String) -> Result<[UInt8], Refusal>)?

    /// The real file system.
    package static let system = ConfigFiles(
        read: systemRead, match: systemMatch, folderRefusal: systemFolderRefusal, replace: systemReplace,
        readAgain: systemReadAgain)

    /// The same files for a second reading, which neither waits for a pipe nor takes the bytes meant for another reader.
    var withoutStreams: ConfigFiles {
        var files = self
        files.read = readAgain ?? read
        return files
    }
}

// Every `unsafe` in this file hands a Swift string or array to one system call that neither keeps the pointer nor
// reads beyond the count given with it.

extension ConfigFiles.Refusal {
    /// What an errno means; without one, the last call's.
    package static func last(_ code: Int32 = errno) -> Self {
        var text = [CChar](repeating: 0, count: 128)
        // The POSIX variant: it fills the buffer and always ends it with a zero.
        guard unsafe strerror_r(code, &text, text.count) == 0 else { return Self(text: "error \(code)") }
        let bytes = text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }
        return Self(text: String(decoding: bytes, as: UTF8.self))
    }
}

extension ConfigFiles {
    /// Nil if this process may create files in the folder.
    package static func writeRefusal(ofFolder path: String) -> Refusal? {
        unsafe access(path, W_OK | X_OK) == 0 ? nil : .last()
    }

    /// Whether it is a pipe or a device, which can be read only once.
    package static func isStream(_ path: String) -> Bool {
        var status = stat()
        if path == "-" || path.hasPrefix("/dev/fd/") || path == "/dev/stdin" { return true }
        return unsafe stat(path, &status) == 0 && status.isStream
    }
}

extension stat {
    fileprivate var isStream: Bool { ![S_IFREG, S_IFDIR].contains(st_mode & S_IFMT) }
}

private func systemRead(_ path: String) -> Result<[UInt8], ConfigFiles.Refusal> {
    let file = path == "-" ? dup(0) : unsafe open(path, O_RDONLY | O_CLOEXEC)
    guard file >= 0 else { return .failure(.last()) }
    defer { close(file) }
    return readToEnd(file)
}

private func systemReadAgain(_ path: String) -> Result<[UInt8], ConfigFiles.Refusal> {
    // Even opening a pipe would wake its writer.
    if ConfigFiles.isStream(path) { return .failure(.stream) }
    // The path may have become one since, so the open file has the last word.
    let file = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard file >= 0 else { return .failure(.last()) }
    defer { close(file) }
    var status = stat()
    guard unsafe fstat(file, &status) == 0 else { return .failure(.last()) }
    return status.isStream ? .failure(.stream) : readToEnd(file)
}

private func readToEnd(_ file: Int32) -> Result<[UInt8], ConfigFiles.Refusal> {
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 65536)
    while true {
        let count = unsafe Glibc.read(file, &chunk, chunk.count)
        if count == 0 { return .success(bytes) }
        if count < 0 {
            if errno == EINTR { continue }
            return .failure(.last())
        }
        bytes += chunk[..<count]
    }
}

private func systemMatch(_ pattern: String) -> [String] {
    var found = unsafe glob_t()
    defer { unsafe globfree(&found) }
    guard unsafe glob(pattern, 0, nil, &found) == 0 else { return [] }
    var paths: [String] = []
    for index in 0..<Int(unsafe found.gl_pathc) {
        if let path = unsafe found.gl_pathv[index] { paths.append(unsafe String(cString: path)) }
    }
    return paths
}

private func systemFolderRefusal(_ path: String) -> ConfigFiles.Refusal? {
    var status = stat()
    guard unsafe stat(path, &status) == 0 else { return .last() }
    guard status.st_mode & S_IFMT == S_IFDIR else { return .last(ENOTDIR) }
    return unsafe access(path, X_OK) == 0 ? nil : .last()
}

/// Writes beside the file, forces that to disk, renames it into place, forces the folder to disk: whoever reads the
/// path sees the old bytes or the new ones, also after a power cut.
private func systemReplace(_ path: String, _ bytes: [UInt8]) -> Result<Void, ConfigFiles.Refusal> {
    let temporary = path + ".\(getpid()).new"
    let folder = parentFolder(of: path)
    var status = stat()
    let mode = unsafe stat(path, &status) == 0 ? status.st_mode & 0o777 : 0o644
    let file = unsafe open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode)
    guard file >= 0 else { return .failure(.last()) }
    var problem: Int32 = 0
    var written = 0
    while problem == 0 && written < bytes.count {
        let count = unsafe bytes[written...].withUnsafeBytes { unsafe write(file, $0.baseAddress, $0.count) }
        if count >= 0 { written += count } else if errno != EINTR { problem = errno }
    }
    // A file system without modes refuses to set one, and the file is never more open than `mode`.
    if problem == 0 && fchmod(file, mode) != 0 && ![EPERM, EOPNOTSUPP, ENOSYS].contains(errno) {
        problem = errno
    }
    if problem == 0 && fsync(file) != 0 { problem = errno }
    if close(file) != 0 && problem == 0 { problem = errno }
    if problem == 0 && (unsafe rename(temporary, path)) != 0 {
        problem = errno
        // On an SMB share a rename that fails can have removed its target. The new file is then the only one.
        if unsafe access(path, F_OK) != 0 { return .failure(.last(problem)) }
    }
    guard problem == 0 else {
        _ = unsafe unlink(temporary)
        return .failure(.last(problem))
    }
    let parent = unsafe open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    if parent >= 0 {
        _ = fsync(parent)
        close(parent)
    }
    return .success(())
}

/// The folder this process works in.
package func workingFolder() -> String {
    guard let path = unsafe getcwd(nil, 0) else { return "." }
    // getcwd allocated it for us.
    defer { unsafe free(path) }
    return unsafe String(cString: path)
}

/// A path as it is named from anywhere.
package func absolutePath(_ path: String) -> String {
    path.first == "/" ? path : "\(workingFolder())/\(path)"
}

/// The folder that a path leads into.
package func parentFolder(of path: String) -> String {
    path.lastIndex(of: "/").map { $0 == path.startIndex ? "/" : String(path[..<$0]) } ?? "."
}
