import CLua
import Glibc
import Wire

/// A sandboxed Lua state that runs one script at a time, either scripts or functions. Lives on one core.
///
/// `run` and `resume` return at each event. Between the first event and `.finished`, only `resume`, `abandon` and what
/// reads the last event may be called.
@safe package final class Interpreter {
    package enum Event {
        /// The output is the script's reply.
        case finished
        /// It has run for a while, and needs no answer.
        case ticked
        /// The words are a command, to be answered in this version.
        case called(RESPVersion)
        /// The words are a command; the answer is whether the user may run it, as a RESP3 boolean.
        case checked
        /// The words are a message for the log, of a level from 0 (debug) to 3 (warning).
        case logged(level: Int)
    }

    /// What a library has passed to `redis.register_function`.
    struct Registration {
        let name: [UInt8]
        let description: [UInt8]?
        let flags: ScriptFlags
        let handle: Int32
    }

    private let forFunctions: Bool
    /// Opened when it is needed.
    private var machine: OpaquePointer?
    /// By `Source.id`.
    private var scripts: [UInt64: Int32] = [:]
    private var libraries: [UInt64: [[UInt8]: Int32]] = [:]
    /// Ahead of those two: by the address of the script, which the entry keeps alive.
    private var recent = [(script: Script, handle: Int32)?](repeating: nil, count: 32)
    /// The entry of `recent` that was used last.
    private var latest: ObjectIdentifier?
    private var latestHandle: Int32 = 0
    /// Bytes that the state may take.
    private var limit: Int
    /// Bytes of garbage that stay after a script, and of source text that is kept in compiled form. Beyond those all scripts are
    /// compiled anew as they are used.
    var keptBytesMax = Int.max
    private var compiledBytes = 0

    package init(forFunctions: Bool, limit: Int) {
        self.forFunctions = forFunctions
        self.limit = limit
    }

    deinit { abandon() }

    package var usedBytes: Int { unsafe machine.map { unsafe coronet_lua_used($0) } ?? 0 }

    /// Ends the script under way, if there is one, and forgets all compiled code.
    package func abandon() {
        if let machine = unsafe machine { unsafe coronet_lua_close(machine) }
        unsafe machine = nil
        compiledBytes = 0
        (scripts, libraries) = ([:], [:])
        forgetRecent()
    }

    private func forgetRecent() {
        latest = nil
        for index in recent.indices { recent[index] = nil }
    }

    func setLimit(_ bytes: Int) { limit = bytes }

    /// Gives back the memory that a large script has left. Its reply is gone afterwards.
    package func trim() { unsafe coronet_lua_trim(machine, min(4 << 20, keptBytesMax)) }

    private func open() throws(ScriptError) {
        if unsafe machine == nil { unsafe machine = coronet_lua_open(forFunctions) }
        guard unsafe machine != nil else { throw ScriptError("OOM no memory for a Lua interpreter") }
        unsafe coronet_lua_set_limit(machine, limit)
    }

    // MARK: Compiling

    private func compile(_ source: Source) throws(ScriptError) -> Int32 {
        try open()
        let handle = unsafe source.text[source.start...].withUnsafeBytes {
            unsafe coronet_lua_compile(machine, $0.baseAddress, $0.count)
        }
        guard handle == 0 else { return handle }
        let what = forFunctions ? "function" : "script (new function)"
        throw ScriptError("ERR Error compiling \(what): \(withOutput { $0.text })")
    }

    /// Compiles a script, or loads a function's library, unless that has been done.
    @discardableResult
    package func prepare(_ script: Script) throws(ScriptError) -> Int32 {
        if latest != ObjectIdentifier(script) {
            latestHandle = try recentHandle(of: script)
            latest = ObjectIdentifier(script)
        }
        return latestHandle
    }

    private func recentHandle(of script: Script) throws(ScriptError) -> Int32 {
        let place = Int((UInt(bitPattern: ObjectIdentifier(script)) &* 0x9E37_79B9_7F4A_7C15) >> 59)
        if let entry = recent[place], entry.script === script { return entry.handle }
        let handle = try findHandle(of: script)
        recent[place] = (script, handle)
        return handle
    }

    private func findHandle(of script: Script) throws(ScriptError) -> Int32 {
        let id = script.source.id
        if !forFunctions {
            if let handle = scripts[id] { return handle }
            if compiledBytes > keptBytesMax { abandon() }
            let handle = try compile(script.source)
            (scripts[id], compiledBytes) = (handle, compiledBytes + script.source.text.count)
            return handle
        }
        if libraries[id] == nil {
            let functions = try load(script.source, withinMillis: Library.reloadMillisMax)
            libraries[id] = Dictionary(functions.map { ($0.name, $0.handle) }) { first, _ in first }
        }
        guard let handle = libraries[id]?[script.name] else {
            throw ScriptError("ERR the library does not register the same functions each time it is loaded")
        }
        return handle
    }

    /// Forgets the libraries that are not in `functions`.
    package func keepOnly(_ functions: FunctionSet) {
        forgetRecent()
        for (id, handles) in libraries where handles.keys.first.flatMap(functions.find)?.source.id != id {
            for handle in handles.values { unsafe coronet_lua_forget(machine, handle) }
            libraries[id] = nil
        }
    }

    /// Runs a library's code.
    func load(_ source: Source, withinMillis millis: Int) throws(ScriptError) -> [Registration] {
        let handle = try compile(source)
        let deadline = Self.processorMillis + millis
        var functions: [Registration] = []
        var names: Set<[UInt8]> = []
        var event = unsafe coronet_lua_load(machine, handle)
        while event != .finished {
            guard Self.processorMillis < deadline else {
                abandon()
                throw ScriptError("ERR Error registering functions: ERR FUNCTION LOAD timeout")
            }
            var answer = ReplyWriter(version: .v2)
            do throws(ScriptError) {
                if event == .registered { functions.append(try registration(besides: &names)) }
                answer.ok()
            } catch {
                answer.error(error.text)
            }
            event = proceed(answer.buffer.bytes)
        }
        let reply = withOutput { $0.copied() }
        unsafe coronet_lua_forget(machine, handle)
        guard reply.first == UInt8(ascii: "-") else { return functions }
        let reason = String(decoding: reply.dropFirst().dropLast(2), as: UTF8.self)
        throw ScriptError("ERR Error registering functions: \(reason)")
    }

    private func registration(besides names: inout Set<[UInt8]>) throws(ScriptError) -> Registration {
        let words = (0..<self.words.count).map { self.words[$0].copied() }
        try Library.check(name: words[0])
        var flags: ScriptFlags = []
        for word in words[3...] {
            guard let flag = ScriptFlags(name: String(decoding: word, as: UTF8.self).lowercased()) else {
                throw ScriptError("ERR unknown flag given")
            }
            flags.insert(flag)
        }
        guard names.count < Library.functionsMax else {
            throw ScriptError("ERR a library has at most \(Library.functionsMax) functions")
        }
        guard names.insert(FunctionSet.folded(words[0])).inserted else {
            throw ScriptError("ERR Function already exists in the library")
        }
        return Registration(
            name: words[0], description: words[1] == [UInt8(ascii: "1")] ? words[2] : nil, flags: flags,
            handle: unsafe coronet_lua_read(machine).number)
    }

    private static var processorMillis: Int {
        var time = timespec()
        unsafe clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return time.tv_sec * 1000 + time.tv_nsec / 1_000_000
    }

    // MARK: Running

    /// Begins a script.
    /// - Parameter request: the whole EVAL or FCALL, whose keys begin at argument 3.
    /// - Parameter replyBytesMax: where the conversion of a returned table ends with an error; 0 is no limit.
    package func run(
        _ script: Script, _ request: Arguments, keyCount: Int, version: RESPVersion, replyBytesMax: Int = 0
    ) throws(ScriptError) -> Event {
        precondition(
            keyCount >= 0 && 3 + keyCount <= request.count, "a script's keys are among its arguments")
        let handle = try prepare(script)
        unsafe coronet_lua_set_limit(machine, limit)
        let argumentCount = request.count - 3 - keyCount
        let event = unsafe request.bytes.withUnsafeBytes { bytes in
            unsafe request.ranges.withUnsafeBytes { ranges in
                unsafe script.name.withUnsafeBytes { name in
                    let first = unsafe ranges.baseAddress?.assumingMemoryBound(to: coronet_lua_range.self)
                    var job = unsafe coronet_lua_job(
                        handle: handle, name: name.baseAddress, name_length: name.count,
                        bytes: bytes.baseAddress,
                        arguments: first?.advanced(by: 3), key_count: keyCount, argument_count: argumentCount,
                        version: Int32(version.rawValue), reply_bytes_max: replyBytesMax)
                    return unsafe coronet_lua_run(machine, &job)
                }
            }
        }
        return describe(event)
    }

    /// Goes on after an event. `answer` is one reply in RESP, or empty where none is needed.
    package func resume(_ answer: RawSpan) -> Event { describe(proceed(answer)) }

    private func proceed(_ answer: RawSpan) -> coronet_lua_event {
        unsafe answer.withUnsafeBytes { unsafe coronet_lua_resume(machine, $0.baseAddress, $0.count) }
    }

    private func describe(_ event: coronet_lua_event) -> Event {
        switch event {
        case .finished: .finished
        case .ticked: .ticked
        case .called: .called(unsafe coronet_lua_read(machine).number == 3 ? .v3 : .v2)
        case .checked: .checked
        case .logged: .logged(level: Int(unsafe coronet_lua_read(machine).number))
        case .registered: preconditionFailure("only a library that is being loaded registers functions")
        }
    }

    /// After `.finished`: the reply passes on a command's error, which has been counted.
    package var repeatsError: Bool { unsafe coronet_lua_read(machine).number == 1 }

    /// The last event's bytes.
    func withOutput<Result>(_ body: (RawSpan) -> Result) -> Result {
        let output = unsafe coronet_lua_read(machine)
        let bytes = unsafe UnsafeRawBufferPointer(start: output.bytes, count: output.byte_count)
        return body(unsafe RawSpan(_unsafeBytes: bytes))
    }

    /// The last event's words, which are valid until the script goes on.
    package var words: Arguments {
        @_lifetime(borrow self) get {
            let output = unsafe coronet_lua_read(machine)
            let bytes = unsafe UnsafeRawBufferPointer(start: output.bytes, count: output.byte_count)
            // Both are two 32-bit integers: offset, then length.
            let ranges = unsafe UnsafeBufferPointer(
                start: UnsafeRawPointer(output.words)?.assumingMemoryBound(to: ArgumentRange.self),
                count: output.word_count)
            let words = unsafe Arguments(
                bytes: RawSpan(_unsafeBytes: bytes), ranges: Span(_unsafeElements: ranges))
            return unsafe _overrideLifetime(words, borrowing: self)
        }
    }

    /// After `.logged`.
    package var message: String { (0..<words.count).map { words[$0].text }.joined(separator: " ") }

    /// After `.finished`.
    package func writeReply(to reply: inout ReplyWriter) { withOutput { reply.raw($0) } }
}
