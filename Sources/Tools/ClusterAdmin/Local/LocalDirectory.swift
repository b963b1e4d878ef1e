import Configuration
import Glibc
import Reactor
import Service
import Wire

/// The files of a local cluster: `layout`, and a subdirectory per node, named after its port.
///
/// Every `unsafe` here hands a path to a system call that does not keep it.
struct LocalDirectory {
    let path: String
    private let isTemporary: Bool

    /// Creates the directory and its parents if needed; without a path, a temporary one.
    init(_ wanted: String?) throws {
        isTemporary = wanted == nil
        if let wanted {
            path = absolutePath(wanted)
            try Self.create(path, mode: 0o777)
            return
        }
        let parent = absolutePath(ServiceManager.environment("TMPDIR") ?? "/tmp")
        var name = Array("\(parent)/coronet-cluster-\(String(repeating: "X", count: 6))".utf8CString)
        guard unsafe mkdtemp(&name) != nil else {
            throw AdminError("cannot create a directory in \(parent): \(errorName(errno))")
        }
        path = String(decoding: name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// The layout that an earlier run stored in a directory.
    static func storedLayout(in path: String) throws -> LocalLayout? {
        let file = "\(path)/layout"
        guard exists(file) else { return nil }
        guard let layout = LocalLayout(parsing: try read(file)) else {
            throw AdminError("\(file) is not the layout of a local cluster; use another --dir")
        }
        return layout
    }

    func store(_ layout: LocalLayout) throws { try Self.write(layout.text, to: "\(path)/layout") }

    func home(of node: NodeAddress) -> String { "\(path)/\(node.port)" }
    func configFile(of node: NodeAddress) -> String { "\(home(of: node))/coronet.conf" }
    func logFile(of node: NodeAddress) -> String { "\(home(of: node))/coronet.log" }

    /// Only the owner may enter the node's directory, because the configuration may hold a password.
    func configure(_ node: NodeAddress, with directives: [[String]]) throws {
        try Self.create(home(of: node), mode: 0o700)
        let lines = ([["dir", home(of: node)]] + directives).map {
            $0.map(ConfigLine.quoted).joined(separator: " ") + "\n"
        }
        let (file, mark) = (configFile(of: node), "# Rewritten by every `coronet cluster local`.\n")
        if Self.exists(file), try !Self.read(file).hasPrefix(mark) {
            throw AdminError(
                "\(file) was not written by `coronet cluster local`; move it away, or use another --dir")
        }
        try Self.write(mark + lines.joined(), to: file)
    }

    /// The last lines of a node's log, indented, for an error message.
    func logTail(of node: NodeAddress) -> String {
        do {
            return try Self.read(logFile(of: node)).split(separator: "\n").suffix(5).map { "\n  \($0)" }
                .joined()
        } catch {
            return "\n  \(error)"
        }
    }

    func removeIfTemporary() throws {
        if isTemporary { try Self.removeTree(path) }
    }

    static func exists(_ path: String) -> Bool { unsafe access(path, F_OK) == 0 }

    /// Does not follow symbolic links.
    private static func removeTree(_ path: String) throws {
        if unsafe unlink(path) == 0 { return }
        if errno == EISDIR {
            let literal = path.map { "*?[\\".contains($0) ? "\\\($0)" : String($0) }.joined()
            for pattern in ["/*", "/.[!.]*"] {
                for entry in ConfigFiles.system.match(literal + pattern) { try removeTree(entry) }
            }
            if unsafe rmdir(path) == 0 { return }
        }
        if errno != ENOENT { throw AdminError("cannot remove \(path): \(errorName(errno))") }
    }

    private static func create(_ path: String, mode: mode_t) throws {
        if !exists(parentFolder(of: path)) { try create(parentFolder(of: path), mode: mode) }
        guard unsafe mkdir(path, mode) == 0 || errno == EEXIST else {
            throw AdminError("cannot create \(path): \(errorName(errno))")
        }
    }

    private static func read(_ file: String) throws -> String {
        switch ConfigFiles.system.read(file) {
        case .success(let bytes): return String(decoding: bytes, as: UTF8.self)
        case .failure(let refusal): throw AdminError("cannot read \(file): \(refusal.text)")
        }
    }

    private static func write(_ text: String, to file: String) throws {
        if case .failure(let refusal) = ConfigFiles.system.replace(file, Array(text.utf8)) {
            throw AdminError("cannot write \(file): \(refusal.text)")
        }
    }
}
