/// How a write command appears in the journal. Every write command's spec names one.
@usableFromInline package enum Propagation: BitwiseCopyable, Sendable {
    /// As it came: on the same state it does the same.
    case verbatim
    /// SET key value, with PXAT where the key expires; DEL where it is gone. For what depends on the time, on a
    /// version, or on a condition that only we know.
    case value
    /// SET: `verbatim` without options, else `value`.
    case valueIfOptions
    /// SET key value KEEPTTL: another machine's floating-point unit may compute another text.
    case valueOnly
    /// PEXPIREAT key time, or PERSIST, or DEL where it is gone.
    case expiry
    /// A Memcached command: `expiry` if it can have changed nothing else, otherwise `value`.
    case item
    /// As what its function records (`Records`), or as the writes of its plan.
    case asRecorded
    /// It changes no key itself.
    case never
}
