// swift-format-ignore-file
// Written by Sources/Client/Generator/generate-commands. Edit signatures.txt there instead.

extension Command {
    /// Writes a string, with conditions and an expiry if asked for. Returns false if the condition did not hold.
    ///
    /// `SET key value [<NX | XX | IFEQ comparison-value | IFNE comparison-value | IFDEQ digest | IFDNE digest>] [GET]
    /// [<EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL>]`
    @_disfavoredOverload
    public static func set(
        _ key: some KeyArgument,
        _ value: some Argument,
        if condition: WriteCondition? = nil,
        expiry: Expiry? = nil,
    ) -> Self where Response == Bool {
        var command = CommandWriter("SET", .write)
        command.key(key)
        command.add(value)
        if let condition { command.add(condition) }
        if let expiry { command.add(expiry) }
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Writes a string, with conditions and an expiry if asked for. Returns false if the condition did not hold.
    ///
    /// `SET key value [<NX | XX | IFEQ comparison-value | IFNE comparison-value | IFDEQ digest | IFDNE digest>] [GET]
    /// [<EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL>]`
    @_disfavoredOverload
    @discardableResult
    public func set(
        _ key: some KeyArgument,
        _ value: some Argument,
        if condition: WriteCondition? = nil,
        expiry: Expiry? = nil,
    ) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.set(key, value, if: condition, expiry: expiry))
    }
}

extension Command {
    /// Writes a string, with conditions and an expiry if asked for. Returns the old value.
    ///
    /// `SET key value [<NX | XX | IFEQ comparison-value | IFNE comparison-value | IFDEQ digest | IFDNE digest>] [GET]
    /// [<EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL>]`
    public static func setAndGet<Value: ReplyDecodable>(
        _ key: some KeyArgument,
        _ value: some Argument,
        if condition: WriteCondition? = nil,
        expiry: Expiry? = nil,
        as valueType: Value.Type,
    ) -> Self where Response == Value? {
        var command = CommandWriter("SET", .write)
        command.key(key)
        command.add(value)
        if let condition { command.add(condition) }
        command.add("GET")
        if let expiry { command.add(expiry) }
        return Self(command.finish())
    }

    /// Writes a string, with conditions and an expiry if asked for. The reply is read as `String`.
    public static func setAndGet(
        _ key: some KeyArgument,
        _ value: some Argument,
        if condition: WriteCondition? = nil,
        expiry: Expiry? = nil,
    ) -> Self where Response == String? {
        setAndGet(key, value, if: condition, expiry: expiry, as: String.self)
    }
}

extension CacheClient {
    /// Writes a string, with conditions and an expiry if asked for. Returns the old value.
    ///
    /// `SET key value [<NX | XX | IFEQ comparison-value | IFNE comparison-value | IFDEQ digest | IFDNE digest>] [GET]
    /// [<EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL>]`
    @discardableResult
    public func setAndGet<Value: ReplyDecodable>(
        _ key: some KeyArgument,
        _ value: some Argument,
        if condition: WriteCondition? = nil,
        expiry: Expiry? = nil,
        as valueType: Value.Type = String.self,
    ) async throws(ClientError) -> Value? {
        try await send(Command<Value?>.setAndGet(key, value, if: condition, expiry: expiry, as: valueType))
    }
}

extension Command {
    /// Writes a string that expires after some seconds.
    ///
    /// `SETEX key seconds value`
    public static func setex(
        _ key: some KeyArgument,
        _ value: some Argument,
        ttl: Duration,
    ) -> Self where Response == Void {
        var command = CommandWriter("SETEX", .write)
        command.key(key)
        command.add(ttl.wholeSeconds)
        command.add(value)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Writes a string that expires after some seconds.
    ///
    /// `SETEX key seconds value`
    public func setex(_ key: some KeyArgument, _ value: some Argument, ttl: Duration) async throws(ClientError) {
        try await send(Command<Void>.setex(key, value, ttl: ttl))
    }
}

extension Command {
    /// Writes a string that expires after some milliseconds.
    ///
    /// `PSETEX key milliseconds value`
    public static func psetex(
        _ key: some KeyArgument,
        _ value: some Argument,
        ttl: Duration,
    ) -> Self where Response == Void {
        var command = CommandWriter("PSETEX", .write)
        command.key(key)
        command.add(ttl)
        command.add(value)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Writes a string that expires after some milliseconds.
    ///
    /// `PSETEX key milliseconds value`
    public func psetex(_ key: some KeyArgument, _ value: some Argument, ttl: Duration) async throws(ClientError) {
        try await send(Command<Void>.psetex(key, value, ttl: ttl))
    }
}

extension Command {
    /// Writes several strings at once; nobody sees only some of them.
    ///
    /// `MSET key value ...`
    public static func mset(_ values: [some KeyArgument & Hashable: any Argument]) -> Self where Response == Void {
        var command = CommandWriter("MSET", .write)
        command.keyedValues(values)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Writes several strings at once; nobody sees only some of them.
    ///
    /// `MSET key value ...`
    public func mset(_ values: [some KeyArgument & Hashable: any Argument]) async throws(ClientError) {
        try await send(Command<Void>.mset(values))
    }
}

extension Command {
    /// Writes a string unless its key exists. Returns false if nothing was written.
    ///
    /// `SETNX key value`
    public static func setnx(_ key: some KeyArgument, _ value: some Argument) -> Self where Response == Bool {
        var command = CommandWriter("SETNX", .write)
        command.key(key)
        command.add(value)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Writes a string unless its key exists. Returns false if nothing was written.
    ///
    /// `SETNX key value`
    @discardableResult
    public func setnx(_ key: some KeyArgument, _ value: some Argument) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.setnx(key, value))
    }
}

extension Command {
    /// Writes several strings at once, provided that none of the keys exists. Returns false if nothing was written.
    ///
    /// `MSETNX key value ...`
    public static func msetnx(_ values: [some KeyArgument & Hashable: any Argument]) -> Self where Response == Bool {
        var command = CommandWriter("MSETNX", .write)
        command.keyedValues(values)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Writes several strings at once, provided that none of the keys exists. Returns false if nothing was written.
    ///
    /// `MSETNX key value ...`
    @discardableResult
    public func msetnx(_ values: [some KeyArgument & Hashable: any Argument]) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.msetnx(values))
    }
}

extension Command {
    /// Writes several strings at once, with a condition and an expiry. Returns false if nothing was written.
    ///
    /// `MSETEX numkeys key value ... [<NX | XX>] [<EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT
    /// unix-time-milliseconds | KEEPTTL>]`
    public static func msetex(
        _ values: [some KeyArgument & Hashable: any Argument],
        if condition: Existence? = nil,
        expiry: Expiry? = nil,
    ) -> Self where Response == Bool {
        var command = CommandWriter("MSETEX", .write)
        command.add(values.count); command.keyedValues(values)
        if let condition { command.add(condition) }
        if let expiry { command.add(expiry) }
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Writes several strings at once, with a condition and an expiry. Returns false if nothing was written.
    ///
    /// `MSETEX numkeys key value ... [<NX | XX>] [<EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT
    /// unix-time-milliseconds | KEEPTTL>]`
    @discardableResult
    public func msetex(
        _ values: [some KeyArgument & Hashable: any Argument],
        if condition: Existence? = nil,
        expiry: Expiry? = nil,
    ) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.msetex(values, if: condition, expiry: expiry))
    }
}

extension Command {
    /// Replaces a string if its version is still the given one. Returns false if nothing was written.
    ///
    /// `CAS key version value [<EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds |
    /// KEEPTTL>]`
    public static func cas(
        _ key: some KeyArgument,
        _ value: some Argument,
        version: Int,
        expiry: Expiry? = nil,
    ) -> Self where Response == Bool {
        var command = CommandWriter("CAS", .write)
        command.key(key)
        command.add(version)
        command.add(value)
        if let expiry { command.add(expiry) }
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Replaces a string if its version is still the given one. Returns false if nothing was written.
    ///
    /// `CAS key version value [<EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds |
    /// KEEPTTL>]`
    @discardableResult
    public func cas(
        _ key: some KeyArgument,
        _ value: some Argument,
        version: Int,
        expiry: Expiry? = nil,
    ) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.cas(key, value, version: version, expiry: expiry))
    }
}

extension Command {
    /// Removes a key, if its string or its digest compares as asked. Returns whether the key was deleted.
    ///
    /// `DELEX key [<IFEQ value | IFNE value | IFDEQ digest | IFDNE digest>]`
    public static func delex(
        _ key: some KeyArgument,
        if condition: ValueCondition? = nil,
    ) -> Self where Response == Bool {
        var command = CommandWriter("DELEX", .write)
        command.key(key)
        if let condition { command.add(condition) }
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Removes a key, if its string or its digest compares as asked. Returns whether the key was deleted.
    ///
    /// `DELEX key [<IFEQ value | IFNE value | IFDEQ digest | IFDNE digest>]`
    @discardableResult
    public func delex(_ key: some KeyArgument, if condition: ValueCondition? = nil) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.delex(key, if: condition))
    }
}

extension Command {
    /// Removes a key if it holds the given string. Returns whether the key was deleted.
    ///
    /// `DELIFEQ key value`
    public static func delifeq(_ key: some KeyArgument, _ value: some Argument) -> Self where Response == Bool {
        var command = CommandWriter("DELIFEQ", .write)
        command.key(key)
        command.add(value)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Removes a key if it holds the given string. Returns whether the key was deleted.
    ///
    /// `DELIFEQ key value`
    @discardableResult
    public func delifeq(_ key: some KeyArgument, _ value: some Argument) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.delifeq(key, value))
    }
}

extension Command {
    /// Returns the XXH3 hash of a string, for IFDEQ and IFDNE.
    ///
    /// `DIGEST key`
    public static func digest(_ key: some KeyArgument) -> Self where Response == String? {
        var command = CommandWriter("DIGEST", .read)
        command.key(key)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Returns the XXH3 hash of a string, for IFDEQ and IFDNE.
    ///
    /// `DIGEST key`
    public func digest(_ key: some KeyArgument) async throws(ClientError) -> String? {
        try await send(Command<String?>.digest(key))
    }
}

extension Command {
    /// Compares two strings by their longest common subsequence.
    ///
    /// `LCS key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]`
    public static func lcs(
        _ key1: some KeyArgument,
        _ key2: some KeyArgument,
        as valueType: Response.Type,
    ) -> Self where Response: ReplyDecodable {
        var command = CommandWriter("LCS", .read)
        command.key(key1)
        command.key(key2)
        return Self(command.finish())
    }

    /// Compares two strings by their longest common subsequence. The reply is read as `String`.
    public static func lcs(_ key1: some KeyArgument, _ key2: some KeyArgument) -> Self where Response == String {
        lcs(key1, key2, as: String.self)
    }
}

extension CacheClient {
    /// Compares two strings by their longest common subsequence.
    ///
    /// `LCS key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]`
    public func lcs<Value: ReplyDecodable>(
        _ key1: some KeyArgument,
        _ key2: some KeyArgument,
        as valueType: Value.Type = String.self,
    ) async throws(ClientError) -> Value {
        try await send(Command<Value>.lcs(key1, key2, as: valueType))
    }
}

extension Command {
    /// Compares two strings by their longest common subsequence.
    ///
    /// `LCS key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]`
    public static func lcsLength(_ key1: some KeyArgument, _ key2: some KeyArgument) -> Self where Response == Int {
        var command = CommandWriter("LCS", .read)
        command.key(key1)
        command.key(key2)
        command.add("LEN")
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Compares two strings by their longest common subsequence.
    ///
    /// `LCS key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]`
    public func lcsLength(_ key1: some KeyArgument, _ key2: some KeyArgument) async throws(ClientError) -> Int {
        try await send(Command<Int>.lcsLength(key1, key2))
    }
}

extension Command {
    /// Compares two strings by their longest common subsequence.
    ///
    /// `LCS key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]`
    public static func lcsMatches(
        _ key1: some KeyArgument,
        _ key2: some KeyArgument,
        minLength: Int? = nil,
    ) -> Self where Response == CommonSubsequence {
        var command = CommandWriter("LCS", .read)
        command.key(key1)
        command.key(key2)
        command.add("IDX")
        if let minLength { command.add("MINMATCHLEN"); command.add(minLength) }
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Compares two strings by their longest common subsequence.
    ///
    /// `LCS key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]`
    public func lcsMatches(
        _ key1: some KeyArgument,
        _ key2: some KeyArgument,
        minLength: Int? = nil,
    ) async throws(ClientError) -> CommonSubsequence {
        try await send(Command<CommonSubsequence>.lcsMatches(key1, key2, minLength: minLength))
    }
}

extension Command {
    /// Reads a string; if it is missing or stale, gives one client a lease to load it.
    ///
    /// `LEASE.GET key lease-ms [WAIT wait-ms] [BETA beta] [PEEK] [REFRESH]`
    public static func leaseGet<Value: ReplyDecodable>(
        _ key: some KeyArgument,
        lease: Duration,
        waitingFor timeout: Duration? = nil,
        beta: Double? = nil,
        as valueType: Value.Type,
    ) -> Self where Response == LeaseResult<Value> {
        var command = CommandWriter("LEASE.GET", .repeatable)
        command.key(key)
        command.add(lease)
        if let timeout { command.add("WAIT"); command.wait(timeout) }
        if let beta { command.add("BETA"); command.add(beta) }
        return Self(command.finish())
    }

    /// Reads a string; if it is missing or stale, gives one client a lease to load it. The reply is read as `String`.
    public static func leaseGet(
        _ key: some KeyArgument,
        lease: Duration,
        waitingFor timeout: Duration? = nil,
        beta: Double? = nil,
    ) -> Self where Response == LeaseResult<String> {
        leaseGet(key, lease: lease, waitingFor: timeout, beta: beta, as: String.self)
    }
}

extension CacheClient {
    /// Reads a string; if it is missing or stale, gives one client a lease to load it.
    ///
    /// `LEASE.GET key lease-ms [WAIT wait-ms] [BETA beta] [PEEK] [REFRESH]`
    public func leaseGet<Value: ReplyDecodable>(
        _ key: some KeyArgument,
        lease: Duration,
        waitingFor timeout: Duration? = nil,
        beta: Double? = nil,
        as valueType: Value.Type = String.self,
    ) async throws(ClientError) -> LeaseResult<Value> {
        try await send(Command<LeaseResult<Value>>.leaseGet(key, lease: lease, waitingFor: timeout, beta: beta, as: valueType))
    }
}
