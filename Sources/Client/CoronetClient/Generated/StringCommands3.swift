// swift-format-ignore-file
// Written by Sources/Client/Generator/generate-commands. Edit signatures.txt there instead.

extension Command {
    /// Stores a string if the lease is still valid. Returns false if the lease has expired or was voided.
    ///
    /// `LEASE.SET key token value [PX hard-ms] [SOFT soft-ms] [TAGS tag ...]`
    public static func leaseSet(
        _ key: some KeyArgument,
        _ value: some Argument,
        token: Int,
        ttl: Duration? = nil,
        staleAfter: Duration? = nil,
        tags: [any Argument] = [],
    ) -> Self where Response == Bool {
        var command = CommandWriter("LEASE.SET", .write)
        command.key(key)
        command.add(token)
        command.add(value)
        if let ttl { command.add("PX"); command.add(ttl) }
        if let staleAfter { command.add("SOFT"); command.add(staleAfter) }
        if !tags.isEmpty { command.add("TAGS"); command.add(tags) }
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Stores a string if the lease is still valid. Returns false if the lease has expired or was voided.
    ///
    /// `LEASE.SET key token value [PX hard-ms] [SOFT soft-ms] [TAGS tag ...]`
    @discardableResult
    public func leaseSet(
        _ key: some KeyArgument,
        _ value: some Argument,
        token: Int,
        ttl: Duration? = nil,
        staleAfter: Duration? = nil,
        tags: [any Argument] = [],
    ) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.leaseSet(key, value, token: token, ttl: ttl, staleAfter: staleAfter, tags: tags))
    }
}

extension Command {
    /// Keeps a lease from expiring while its holder loads the key. Returns false if the lease has expired or was
    /// voided.
    ///
    /// `LEASE.EXTEND key token lease-ms`
    public static func leaseExtend(
        _ key: some KeyArgument,
        token: Int,
        lease: Duration,
    ) -> Self where Response == Bool {
        var command = CommandWriter("LEASE.EXTEND", .write)
        command.key(key)
        command.add(token)
        command.add(lease)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Keeps a lease from expiring while its holder loads the key. Returns false if the lease has expired or was
    /// voided.
    ///
    /// `LEASE.EXTEND key token lease-ms`
    @discardableResult
    public func leaseExtend(_ key: some KeyArgument, token: Int, lease: Duration) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.leaseExtend(key, token: token, lease: lease))
    }
}

extension Command {
    /// Gives up a lease, so that another client can load the key.
    ///
    /// `LEASE.RELEASE key token`
    public static func leaseRelease(_ key: some KeyArgument, token: Int) -> Self where Response == Bool {
        var command = CommandWriter("LEASE.RELEASE", .write)
        command.key(key)
        command.add(token)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Gives up a lease, so that another client can load the key.
    ///
    /// `LEASE.RELEASE key token`
    @discardableResult
    public func leaseRelease(_ key: some KeyArgument, token: Int) async throws(ClientError) -> Bool {
        try await send(Command<Bool>.leaseRelease(key, token: token))
    }
}

extension Command {
    /// Stores a string with tags by which it can be invalidated.
    ///
    /// `TAG.SET key value [<EX seconds | PX milliseconds>] TAGS tag ...`
    public static func tagSet(
        _ key: some KeyArgument,
        _ value: some Argument,
        tags: [any Argument],
        ttl: Duration? = nil,
    ) -> Self where Response == Void {
        var command = CommandWriter("TAG.SET", .write)
        command.key(key)
        command.add(value)
        if let ttl { command.add(Expiry.after(ttl)) }
        command.add("TAGS"); command.add(tags)
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Stores a string with tags by which it can be invalidated.
    ///
    /// `TAG.SET key value [<EX seconds | PX milliseconds>] TAGS tag ...`
    public func tagSet(
        _ key: some KeyArgument,
        _ value: some Argument,
        tags: [any Argument],
        ttl: Duration? = nil,
    ) async throws(ClientError) {
        try await send(Command<Void>.tagSet(key, value, tags: tags, ttl: ttl))
    }
}

extension Command {
    /// Adds to a number within bounds, and sets when its key expires. With `keepingExpiry`, only a key without an
    /// expiry gets one.
    ///
    /// `INCREX key [<BYFLOAT float | BYINT integer>] [SATURATE] [LBOUND lowerbound] [UBOUND upperbound] [<EX seconds
    /// | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST>] [ENX]`
    public static func increx(
        _ key: some KeyArgument,
        by amount: Int = 1,
        saturate: Bool = false,
        min: Int? = nil,
        max: Int? = nil,
        expiry: ExpiryChange? = nil,
        keepingExpiry: Bool = false,
    ) -> Self where Response == BoundedIncrement<Int> {
        var command = CommandWriter("INCREX", .write)
        command.key(key)
        command.add(["BYINT", amount])
        if saturate { command.add("SATURATE") }
        if let min { command.add("LBOUND"); command.add(min) }
        if let max { command.add("UBOUND"); command.add(max) }
        if let expiry { command.add(expiry) }
        if keepingExpiry { command.add("ENX") }
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Adds to a number within bounds, and sets when its key expires. With `keepingExpiry`, only a key without an
    /// expiry gets one.
    ///
    /// `INCREX key [<BYFLOAT float | BYINT integer>] [SATURATE] [LBOUND lowerbound] [UBOUND upperbound] [<EX seconds
    /// | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST>] [ENX]`
    @discardableResult
    public func increx(
        _ key: some KeyArgument,
        by amount: Int = 1,
        saturate: Bool = false,
        min: Int? = nil,
        max: Int? = nil,
        expiry: ExpiryChange? = nil,
        keepingExpiry: Bool = false,
    ) async throws(ClientError) -> BoundedIncrement<Int> {
        try await send(Command<BoundedIncrement<Int>>.increx(key, by: amount, saturate: saturate, min: min, max: max, expiry: expiry, keepingExpiry: keepingExpiry))
    }
}

extension Command {
    /// Adds to a number within bounds, and sets when its key expires.
    ///
    /// `INCREX key [<BYFLOAT float | BYINT integer>] [SATURATE] [LBOUND lowerbound] [UBOUND upperbound] [<EX seconds
    /// | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST>] [ENX]`
    public static func increxByFloat(
        _ key: some KeyArgument,
        by amount: Double,
        saturate: Bool = false,
        min: Double? = nil,
        max: Double? = nil,
        expiry: ExpiryChange? = nil,
        keepingExpiry: Bool = false,
    ) -> Self where Response == BoundedIncrement<Double> {
        var command = CommandWriter("INCREX", .write)
        command.key(key)
        command.add(["BYFLOAT", amount])
        if saturate { command.add("SATURATE") }
        if let min { command.add("LBOUND"); command.add(min) }
        if let max { command.add("UBOUND"); command.add(max) }
        if let expiry { command.add(expiry) }
        if keepingExpiry { command.add("ENX") }
        return Self(command.finish())
    }
}

extension CacheClient {
    /// Adds to a number within bounds, and sets when its key expires.
    ///
    /// `INCREX key [<BYFLOAT float | BYINT integer>] [SATURATE] [LBOUND lowerbound] [UBOUND upperbound] [<EX seconds
    /// | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST>] [ENX]`
    @discardableResult
    public func increxByFloat(
        _ key: some KeyArgument,
        by amount: Double,
        saturate: Bool = false,
        min: Double? = nil,
        max: Double? = nil,
        expiry: ExpiryChange? = nil,
        keepingExpiry: Bool = false,
    ) async throws(ClientError) -> BoundedIncrement<Double> {
        try await send(Command<BoundedIncrement<Double>>.increxByFloat(key, by: amount, saturate: saturate, min: min, max: max, expiry: expiry, keepingExpiry: keepingExpiry))
    }
}
