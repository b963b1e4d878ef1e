/// When `set` writes.
public enum SetCondition: Sendable {
    /// Only if the key does not exist (`NX`).
    case absent
    /// Only if the key exists (`XX`).
    case present
    /// Only if the key has this value (`IFEQ`; not in Redis 7).
    case equal(to: any Argument)
}

/// A value with the version that `compareAndSet` needs.
public struct Versioned<Value: ReplyDecodable>: ReplyDecodable {
    /// The value.
    public let value: Value
    /// Changes with every write to the key.
    public let version: Int

    /// Takes the reply of `GETS`.
    public init(reply: Reply) throws(ClientError) {
        value = try Value(reply: reply.element(0))
        version = try Int(reply: reply.element(1))
    }
}

extension Command {
    /// `GET`: the value, or nil.
    public static func get<Value: ReplyDecodable>(_ key: String, as type: Value.Type) -> Self
    where Response == Value? {
        Self(Request("GET", key: key, effect: .read))
    }

    /// `GETS`: the value and its version, or nil. Coronet only.
    public static func getVersioned<Value: ReplyDecodable>(_ key: String, as type: Value.Type)
        -> Self where Response == Versioned<Value>?
    {
        Self(Request("GETS", key: key, effect: .repeatable))
    }
}

extension Command<String?> {
    /// `GET`: the value as a string, or nil.
    public static func get(_ key: String) -> Self { get(key, as: String.self) }
}

extension Command<Bool> {
    /// `SET`: false if the condition did not hold. Without a `ttl` the key does not expire.
    public static func set(
        _ key: String, _ value: some Argument, ttl: Duration? = nil, if condition: SetCondition? = nil
    ) -> Self {
        var arguments: [any Argument] = [value]
        switch condition {
        case .absent: arguments.append("NX")
        case .present: arguments.append("XX")
        case .equal(let expected): arguments += ["IFEQ", expected]
        case nil: break
        }
        return Self(Request("SET", key: key, arguments + expiry(ttl)))
    }

    /// `CAS`: writes if the key still has the version that `getVersioned` returned. Coronet only.
    public static func compareAndSet(
        _ key: String, _ value: some Argument, version: Int, ttl: Duration? = nil
    )
        -> Self
    {
        Self(Request("CAS", key: key, [version, value] + expiry(ttl)))
    }

    /// `DEL`: whether the key existed.
    public static func delete(_ key: String) -> Self { Self(Request("DEL", key: key)) }

    /// `EXISTS`.
    public static func exists(_ key: String) -> Self { Self(Request("EXISTS", key: key, effect: .read)) }

    /// `PEXPIRE`: false if the key does not exist.
    public static func expire(_ key: String, after ttl: Duration) -> Self {
        Self(Request("PEXPIRE", key: key, [ttl.milliseconds]))
    }

    /// `PERSIST`: whether an expiry was removed.
    public static func persist(_ key: String) -> Self { Self(Request("PERSIST", key: key)) }

    private static func expiry(_ ttl: Duration?) -> [any Argument] {
        if let ttl { ["PX", ttl.milliseconds] } else { [] }
    }
}

extension Command<Int> {
    /// `INCRBY`: the new value.
    public static func increment(_ key: String, by amount: Int = 1) -> Self {
        Self(Request("INCRBY", key: key, [amount]))
    }

    /// `PUBLISH`, or `SPUBLISH` if `sharded`: the number of subscribers on the node that took it.
    public static func publish(_ message: some Argument, to channel: String, sharded: Bool = false) -> Self {
        Self(Request(sharded ? "SPUBLISH" : "PUBLISH", key: channel, [message]))
    }
}

extension Command<Duration?> {
    /// `PTTL`: the time left, or nil if the key does not exist or does not expire.
    public static func timeToLive(_ key: String) -> Self {
        Self(request: Request("PTTL", key: key, effect: .read)) { reply throws(ClientError) in
            let left = try Int(reply: reply)
            return left < 0 ? nil : .milliseconds(left)
        }
    }
}
