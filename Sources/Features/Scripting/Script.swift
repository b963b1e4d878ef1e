import Hooks
import Synchronization

/// What a script promises or is allowed, from its `#!lua flags=` line or its registration.
package struct ScriptFlags: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    package static var noWrites: Self { Self(rawValue: 1 << 0) }
    package static var allowOOM: Self { Self(rawValue: 1 << 1) }
    package static var allowStale: Self { Self(rawValue: 1 << 2) }
    package static var noCluster: Self { Self(rawValue: 1 << 3) }
    package static var allowCrossSlotKeys: Self { Self(rawValue: 1 << 4) }
    /// The script has no shebang line: whether it may write is decided when it tries.
    package static var undeclared: Self { Self(rawValue: 1 << 5) }

    /// In another module, the generic one would run unspecialised.
    package func contains(_ flag: Self) -> Bool { rawValue & flag.rawValue == flag.rawValue }

    /// It is refused before it starts if the node takes no writes.
    package var declaresWrites: Bool { !contains(.undeclared) && !contains(.noWrites) }
    var mayCrossSlots: Bool { contains(.undeclared) || contains(.allowCrossSlotKeys) }

    private static let names = [
        "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys",
    ]

    init?(name: String) {
        guard let bit = Self.names.firstIndex(of: name) else { return nil }
        rawValue = 1 << UInt8(bit)
    }

    package var names: [String] {
        Self.names.enumerated().filter { rawValue >> UInt8($0.offset) & 1 == 1 }.map(\.element)
    }
}

/// Source text that is compiled as a whole: a script, or a library. Shared and constant.
package final class Source: Sendable {
    private static let count = Atomic<UInt64>(0)

    /// Unique in the process.
    let id = Source.count.add(1, ordering: .relaxed).newValue
    /// As the client sent it.
    package let text: [UInt8]
    /// Where the Lua code begins: at the end of the shebang line, so that line numbers stay right.
    let start: Int
    /// PUBLISH or SPUBLISH stands somewhere in it.
    let namesPublish: Bool

    init(_ text: [UInt8]) {
        self.text = text
        namesPublish = text.indices.contains { text[$0...].starts(with: "publish".utf8) { $0 | 32 == $1 } }
        start = text.starts(with: "#!".utf8) ? text.firstIndex(of: 10) ?? text.count : 0
    }

    /// The words of the shebang line; nil if there is none, and empty if the line has no end.
    var shebang: [String]? {
        guard start > 0 else { return nil }
        guard start < text.count else { return [] }
        return text[..<start].split { $0 == 32 || $0 == 9 || $0 == 13 }.map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}

/// Something that can be called: a script, or one function of a library. Shared and constant.
package final class Script: Sendable {
    /// The SHA-1 in hexadecimal, or the function's name.
    package let name: [UInt8]
    package let flags: ScriptFlags
    package let reach: KeyReach
    package let isFunction: Bool
    package let description: [UInt8]?
    let source: Source

    package var mayPublish: Bool { source.namesPublish }

    /// Reads the shebang line and analyses the code. Does not compile it.
    package init(_ text: RawSpan, digest: SHA1) throws(ScriptError) {
        source = Source(text.copied())
        name = Array(digest.hexadecimal.utf8)
        flags = try Self.flags(in: source.shebang)
        reach = KeyReach(of: source)
        isFunction = false
        description = nil
    }

    init(function name: [UInt8], description: [UInt8]?, flags: ScriptFlags, source: Source, reach: KeyReach) {
        self.name = name
        self.description = description
        self.flags = flags
        self.source = source
        self.reach = reach
        isFunction = true
    }

    private static func flags(in shebang: [String]?) throws(ScriptError) -> ScriptFlags {
        guard let shebang else { return .undeclared }
        guard let engine = shebang.first else { throw ScriptError("ERR Invalid script shebang") }
        guard engine == "#!lua" else {
            throw ScriptError("ERR Unexpected engine in script shebang: \(engine)")
        }
        var flags: ScriptFlags = []
        for option in shebang.dropFirst() {
            guard option.hasPrefix("flags=") else {
                throw ScriptError("ERR Unknown lua shebang option: \(option)")
            }
            for name in option.dropFirst(6).split(separator: ",") {
                guard let flag = ScriptFlags(name: String(name)) else {
                    throw ScriptError("ERR Unexpected flag in script shebang: \(name)")
                }
                flags.insert(flag)
            }
        }
        return flags
    }
}
