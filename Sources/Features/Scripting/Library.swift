/// The functions that one FUNCTION LOAD has brought. Constant.
package struct Library: Sendable {
    /// Processor time that a library's code may take when a client loads it, and when it is loaded again: by each
    /// core, from a file, on a replica.
    package static var loadMillisMax: Int { 500 }
    package static var reloadMillisMax: Int { 10_000 }
    static var functionsMax: Int { 10_000 }

    package let name: String
    package let source: Source
    package let functions: [Script]
    /// Why its code has failed when it was loaded again. Then it has no functions.
    package private(set) var failure: String?

    /// A library that this node, its primary or the writer of a file has accepted. If its code fails now, the library is kept
    /// without functions: that must not keep the node from its keys. Throws only if it is no Lua library.
    package static func reloading(_ code: [UInt8], memoryLimit: Int) throws(ScriptError) -> Library {
        do throws(ScriptError) {
            // The limit may have been higher when it was accepted.
            return try Library(code, memoryLimit: max(memoryLimit, 1 << 30), withinMillis: reloadMillisMax)
        } catch {
            return try Library(Source(code), failure: error.text)
        }
    }

    private init(_ source: Source, failure: String) throws(ScriptError) {
        name = try Self.name(in: source.shebang)
        self.source = source
        functions = []
        self.failure = failure
    }

    /// Runs the code in an interpreter of its own to learn what it registers.
    package init(_ code: [UInt8], memoryLimit: Int, withinMillis millis: Int) throws(ScriptError) {
        let source = Source(code)
        name = try Self.name(in: source.shebang)
        let registered = try Interpreter(forFunctions: true, limit: memoryLimit).load(
            source, withinMillis: millis)
        guard !registered.isEmpty else { throw ScriptError("ERR No functions registered") }
        let analysis = LibraryAnalysis(source)
        self.source = source
        functions = registered.map {
            Script(
                function: $0.name, description: $0.description, flags: $0.flags, source: source,
                reach: analysis.reach(of: $0.name))
        }
    }

    private static func name(in shebang: [String]?) throws(ScriptError) -> String {
        guard let shebang else { throw ScriptError("ERR Missing library metadata") }
        guard let engine = shebang.first?.dropFirst(2) else {
            throw ScriptError("ERR Invalid library metadata")
        }
        var name: String?
        for option in shebang.dropFirst() {
            guard option.lowercased().hasPrefix("name=") else {
                throw ScriptError("ERR Invalid metadata value given: \(option)")
            }
            guard name == nil else {
                throw ScriptError("ERR Invalid metadata value, name argument was given multiple times")
            }
            name = String(option.dropFirst(5).filter { $0 != "\"" && $0 != "'" })
        }
        guard let name else { throw ScriptError("ERR Library name was not given") }
        try check(name: Array(name.utf8))
        guard engine.lowercased() == "lua" else { throw ScriptError("ERR Engine '\(engine)' not found") }
        return name
    }

    static func check(name: [UInt8]) throws(ScriptError) {
        guard name.isEmpty || !name.allSatisfy(LuaToken.isNameByte) else { return }
        throw ScriptError(
            "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"
        )
    }
}
