import Commands
import Hooks
import Wire

/// One core's interpreters, and its view of the node's scripts and functions.
package struct CoreScripts {
    package struct Limits {
        var interpreterBytes: Int
        var maxMemory: Int
        /// A script is under way on this core, so its interpreter cannot compile another.
        var isRunning: Bool

        package init(interpreterBytes: Int, maxMemory: Int, isRunning: Bool) {
            (self.interpreterBytes, self.maxMemory, self.isRunning) = (interpreterBytes, maxMemory, isRunning)
        }
    }

    private let shared: SharedScripting
    private let scriptInterpreter = Interpreter(forFunctions: false, limit: .max)
    private let functionInterpreter = Interpreter(forFunctions: true, limit: .max)
    private var scripts = ScriptCache.View()
    /// `ScriptCache.epoch` when the script interpreter was last emptied.
    private var compiledEpoch: UInt64 = 0
    private var functions = FunctionSet()
    private var functionsVersion: UInt64 = 0
    /// `functions.removals` when the function interpreter last forgot removed libraries.
    private var removalsSeen = 0
    private var recentDigests = RecentScripts(by: .name)
    private var recentTexts = RecentScripts(by: .text)
    private var recentFunctions = RecentScripts(by: .name)
    /// `ScriptCache.epoch` when the first two were last emptied.
    private var recentEpoch: UInt64 = 0
    private var shownBytes = (scripts: 0, functions: 0)

    package init(_ shared: SharedScripting) { self.shared = shared }

    // MARK: Which script

    /// The script that an EVAL, EVALSHA or FCALL names, and how many keys it declares.
    /// - Parameter pinned: the functions to look in, in place of the current ones.
    package mutating func find(
        _ command: CommandID, _ arguments: Arguments, _ limits: Limits, among pinned: FunctionSet? = nil
    ) throws(ScriptError) -> (script: Script, keyCount: Int) {
        forgetRemoved()
        switch command {
        case .eval, .evalRO:
            let keyCount = try Self.keyCount(in: arguments)
            if let found = recentTexts.find(arguments[1]) { return (found, keyCount) }
            let script = try cached(arguments[1], isLoaded: false, limits)
            recentTexts.note(script, as: arguments[1])
            return (script, keyCount)
        case .evalsha, .evalshaRO:
            if let found = recentDigests.find(arguments[1]) {
                return (found, try Self.keyCount(in: arguments))
            }
            let missing = ScriptError("NOSCRIPT No matching script. Please use EVAL.")
            guard let digest = SHA1(hexadecimal: arguments[1]) else { throw missing }
            let keyCount = try Self.keyCount(in: arguments)
            guard let found = scripts.find(digest, in: shared.scripts) else { throw missing }
            recentDigests.note(found, as: arguments[1])
            return (found, keyCount)
        default:
            guard
                let found = pinned == nil
                    ? function(named: arguments[1]) : pinned?.find(arguments[1].copied())
            else {
                throw ScriptError("ERR Function not found")
            }
            guard Decimal.parse(arguments[2]) != nil else {
                throw ScriptError("ERR Bad number of keys provided")
            }
            return (found, try Self.keyCount(in: arguments))
        }
    }

    private mutating func function(named name: RawSpan) -> Script? {
        refreshFunctions()
        if let found = recentFunctions.find(name) { return found }
        guard let found = functions.find(name.copied()) else { return nil }
        recentFunctions.note(found, as: name)
        return found
    }

    private mutating func forgetRemoved() {
        guard case let epoch = shared.scripts.epoch, epoch != recentEpoch else { return }
        recentDigests.removeAll()
        recentTexts.removeAll()
        recentEpoch = epoch
    }

    private static func keyCount(in arguments: Arguments) throws(ScriptError) -> Int {
        guard let count = Decimal.parse(arguments[2]) else {
            throw ScriptError("ERR value is not an integer or out of range")
        }
        guard count >= 0 else { throw ScriptError("ERR Number of keys can't be negative") }
        guard count <= arguments.count - 3 else {
            throw ScriptError("ERR Number of keys can't be greater than number of args")
        }
        return Int(count)
    }

    /// The script with this text. A new one enters the cache if it compiles.
    package mutating func cached(_ text: RawSpan, isLoaded: Bool, _ limits: Limits) throws(ScriptError)
        -> Script
    {
        let digest = SHA1(of: text)
        if let known = scripts.find(digest, in: shared.scripts) {
            if isLoaded {
                try shared.scripts.add(known, as: digest, isLoaded: true, maxMemory: limits.maxMemory)
            }
            return known
        }
        let script = try Script(text, digest: digest)
        let interpreter =
            limits.isRunning
            ? Interpreter(forFunctions: false, limit: limits.interpreterBytes)
            : idleInterpreter(for: script, limit: limits.interpreterBytes)
        try interpreter.prepare(script)
        try shared.scripts.add(script, as: digest, isLoaded: isLoaded, maxMemory: limits.maxMemory)
        return script
    }

    /// What a queued command needs if it runs a script: `write` if that may write, `denyOOM` if it cannot start on a full node.
    package mutating func needs(of command: CommandID, _ arguments: Arguments) -> CommandFlags {
        guard command == .eval || command == .evalsha || command == .fcall else { return [] }
        // An earlier command of the transaction may load a script that is unknown so far.
        let flags = flags(of: command, named: arguments[1]) ?? .undeclared
        if flags.contains(.noWrites) { return [] }
        return flags.isDisjoint(with: [.undeclared, .allowOOM]) ? [.write, .denyOOM] : .write
    }

    /// The flags by which the node's state refuses a script before it starts. Nil for a script that declares none.
    package mutating func declaredFlags(of command: CommandID, _ arguments: Arguments) -> CommandFlags? {
        if command == .eval || command == .evalRO,
            arguments[1].isEmpty || arguments[1].byte(at: 0) != UInt8(ascii: "#")
        {
            return nil
        }
        guard let flags = flags(of: command, named: arguments[1]), !flags.contains(.undeclared) else {
            return nil
        }
        let needs: CommandFlags = flags.declaresWrites ? .scriptWrite : .unrefused
        return flags.contains(.allowStale) ? needs : needs.subtracting(.stale)
    }

    /// Nil if there is no such script, or its shebang line is invalid. The call reports that when it runs.
    private mutating func flags(of command: CommandID, named name: RawSpan) -> ScriptFlags? {
        if command == .fcall || command == .fcallRO { return function(named: name)?.flags }
        return script(of: command, named: name)?.flags
    }

    /// The node's functions as they are now.
    package mutating func currentFunctions() -> FunctionSet {
        refreshFunctions()
        return functions
    }

    /// The reach of a queued script; `unknown` if there is no such script yet.
    package mutating func reach(of command: CommandID, named name: RawSpan, among pinned: FunctionSet)
        -> KeyReach
    {
        if command == .fcall || command == .fcallRO { return pinned.find(name.copied())?.reach ?? .unknown }
        return script(of: command, named: name)?.reach ?? .unknown
    }

    /// The script of an EVAL or EVALSHA. A new text is analysed, but neither compiled nor cached.
    private mutating func script(of command: CommandID, named name: RawSpan) -> Script? {
        forgetRemoved()
        let hasText = command == .eval || command == .evalRO
        if let recent = hasText ? recentTexts.find(name) : recentDigests.find(name) { return recent }
        guard let digest = hasText ? SHA1(of: name) : SHA1(hexadecimal: name) else { return nil }
        return scripts.find(digest, in: shared.scripts) ?? (hasText ? try? Script(name, digest: digest) : nil)
    }

    private mutating func refreshFunctions() {
        let version = shared.functions.version
        guard version != functionsVersion else { return }
        (functions, functionsVersion) = (shared.functions.current, version)
        recentFunctions.removeAll()
    }

    // MARK: Interpreters

    /// The interpreter for a script, without code that has been removed. No script may be under way.
    package mutating func idleInterpreter(for script: Script, limit: Int) -> Interpreter {
        let interpreter = script.isFunction ? functionInterpreter : scriptInterpreter
        interpreter.setLimit(limit)
        if script.isFunction {
            refreshFunctions()
            if removalsSeen != functions.removals { interpreter.keepOnly(functions) }
            removalsSeen = functions.removals
        } else {
            forgetFlushedScripts()
        }
        return interpreter
    }

    /// Every core compiles for itself, so each gets a 32nd of its part of `maxmemory`; 0 for no limit.
    package func limitCompiledScripts(memoryOfCore bytes: Int) {
        scriptInterpreter.keptBytesMax = bytes > 0 ? max(256 << 10, bytes / 32) : .max
        functionInterpreter.keptBytesMax = scriptInterpreter.keptBytesMax
    }

    /// Frees the compiled code of flushed scripts and functions. No script may be under way.
    package mutating func freeFlushed() {
        forgetFlushedScripts()
        forgetRemoved()
        scripts.forgetRemoved(from: shared.scripts)
        refreshFunctions()
        if functions.libraryCount == 0 { functionInterpreter.abandon() }
    }

    private mutating func forgetFlushedScripts() {
        guard case let epoch = shared.scripts.epoch, epoch != compiledEpoch else { return }
        scriptInterpreter.abandon()
        compiledEpoch = epoch
    }

    /// - Parameter withSources: also counts the source text, which all cores share.
    package func byteCount(withSources: Bool) -> Int {
        let sources = withSources ? shared.scripts.size.bytes + shared.functions.current.bytes : 0
        return sources + scriptInterpreter.usedBytes + functionInterpreter.usedBytes
    }

    /// For INFO, in steps of 64 KiB, so that cores seldom write the shared counters.
    package mutating func showMemory(after script: Script) {
        let bytes =
            ((script.isFunction ? functionInterpreter : scriptInterpreter).usedBytes + 0xFFFF) & ~0xFFFF
        if script.isFunction, bytes != shownBytes.functions {
            shared.functionInterpreterBytes.add(bytes - shownBytes.functions, ordering: .relaxed)
            shownBytes.functions = bytes
        } else if !script.isFunction, bytes != shownBytes.scripts {
            shared.scriptInterpreterBytes.add(bytes - shownBytes.scripts, ordering: .relaxed)
            shownBytes.scripts = bytes
        }
    }
}

extension Script {
    /// Whether a call may be taken to use only its declared keys, or keys of their hash slot.
    package func staysWithItsKeys(
        _ arguments: Arguments, keyCount: Int, isInCluster: Bool, trustsHashTags: Bool
    )
        -> Bool
    {
        if reach != .unknown { return reach == .declared }
        guard keyCount > 0, !flags.contains(.allowCrossSlotKeys) else { return false }
        // Redis, too, refuses such a script a key of another slot.
        if isInCluster, !flags.mayCrossSlots { return true }
        guard trustsHashTags, let tag = Self.hashTag(of: arguments[3]) else { return false }
        for key in 4..<(3 + keyCount) where Self.hashTag(of: arguments[key]) != tag { return false }
        return true
    }

    private static func hashTag(of key: RawSpan) -> ArraySlice<UInt8>? {
        let bytes = key.copied()
        guard let open = bytes.firstIndex(of: UInt8(ascii: "{")),
            let close = bytes[open...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
        else { return nil }
        return bytes[open..<close]
    }
}
