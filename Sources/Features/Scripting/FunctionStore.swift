import Access
import Synchronization

/// Libraries whose function names do not collide.
///
/// Cores and transactions keep the set as it was. A change copies only the parts of its tables that it touches.
package struct FunctionSet: Sendable {
    /// What FUNCTION LOAD, DELETE, FLUSH or RESTORE does.
    package enum Change: Sendable {
        case add([Library], replacing: Bool)
        case delete(String)
        case replaceAll([Library])

        /// The libraries that it names, if it fails when it is repeated.
        fileprivate var subject: [String]? {
            switch self {
            case .add(let libraries, replacing: false): libraries.map(\.name)
            case .delete(let name): [name]
            case .add, .replaceAll: nil
            }
        }
    }

    /// Bytes of code that all libraries may have together.
    static var bytesMax: Int { 256 << 20 }

    /// By name, each with the number of libraries that were added before it.
    private var loaded = PartitionedDictionary<String, (library: Library, order: Int)>()
    /// By the name in lower case.
    private var functions = PartitionedDictionary<[UInt8], Script>()
    private var additions = 0
    package private(set) var bytes = 0

    package init() {}

    /// Oldest first. Sorts them.
    package var libraries: [Library] { loaded.values.sorted { $0.order < $1.order }.map(\.library) }
    package var libraryCount: Int { loaded.count }
    package var functionCount: Int { functions.count }
    /// Libraries that have been deleted or replaced so far.
    var removals: Int { additions - loaded.count }

    package func find(_ name: [UInt8]) -> Script? { functions[name] ?? functions[Self.folded(name)] }

    static func folded(_ name: [UInt8]) -> [UInt8] { name.map { $0 &- 65 < 26 ? $0 | 0x20 : $0 } }

    /// Whether the set is as that change would leave it.
    fileprivate func shows(_ change: Change) -> Bool {
        switch change {
        case .add(let new, _): new.allSatisfy { loaded[$0.name]?.library.source.text == $0.source.text }
        case .delete(let name): loaded[name] == nil
        case .replaceAll: false
        }
    }

    /// The set after a change.
    func applying(_ change: Change) throws(ScriptError) -> FunctionSet {
        var changed = self
        switch change {
        case .replaceAll(let new):
            (changed.loaded, changed.functions, changed.bytes) = (.init(), .init(), 0)
            return try changed.applying(.add(new, replacing: false))
        case .delete(let name):
            guard changed.remove(name) else { throw ScriptError("ERR Library not found") }
        case .add(let new, let replacing):
            if replacing { for library in new { _ = changed.remove(library.name) } }
            for library in new { try changed.add(library) }
            guard changed.bytes <= Self.bytesMax else {
                throw ScriptError("OOM libraries may take 256 MiB in all")
            }
        }
        return changed
    }

    private mutating func add(_ library: Library) throws(ScriptError) {
        guard loaded[library.name] == nil else {
            throw ScriptError("ERR Library '\(library.name)' already exists")
        }
        for function in library.functions
        where functions.updateValue(function, forKey: Self.folded(function.name)) != nil {
            throw ScriptError("ERR Function \(String(decoding: function.name, as: UTF8.self)) already exists")
        }
        loaded.updateValue((library, additions), forKey: library.name)
        additions += 1
        bytes += library.source.text.count
    }

    private mutating func remove(_ name: String) -> Bool {
        guard let library = loaded.removeValue(forKey: name)?.library else { return false }
        for function in library.functions { functions.removeValue(forKey: Self.folded(function.name)) }
        bytes -= library.source.text.count
        return true
    }
}

/// The node's functions. Shared; each core keeps a copy of the set until `version` changes.
package final class FunctionStore: Sendable {
    private let functions = Mutex(FunctionSet())
    private let changes = Atomic<UInt64>(0)
    /// By subject: the core ports that have asked for its latest change. Forgotten beyond `subjectsMax`.
    private let askers = Mutex<[[String]: Set<Int>]>([:])
    private static let subjectsMax = 4096

    package init() {}

    package var version: UInt64 { changes.load(ordering: .acquiring) }
    package var current: FunctionSet { functions.withLock { $0 } }

    /// A cluster client takes each core port for a primary, and sends a change to all of them. It succeeds once on each.
    /// - Parameter corePort: the core whose port the change has come through; nil for any other way.
    /// - Returns: false if another core port has made the change already.
    func apply(_ change: FunctionSet.Change, through corePort: Int?) throws(ScriptError) -> Bool {
        guard let subject = change.subject else {
            try apply(change)
            return true
        }
        if let corePort, current.shows(change),
            askers.withLock({ $0[subject]?.insert(corePort).inserted }) == true
        {
            return false
        }
        try apply(change)
        askers.withLock { askers in
            if askers.count >= Self.subjectsMax { askers = [:] }
            askers[subject] = corePort.map { [$0] }
        }
        return true
    }

    /// Makes all of the change or none.
    package func apply(_ change: FunctionSet.Change) throws(ScriptError) {
        try functions.withLock { set throws(ScriptError) in
            set = try set.applying(change)
            changes.add(1, ordering: .releasing)
        }
    }
}
