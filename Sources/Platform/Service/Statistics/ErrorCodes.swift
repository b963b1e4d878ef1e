/// The first words of error replies, as INFO errorstats counts them. A script can invent any number of them.
package enum ErrorCodes {
    /// The node's own. They are always counted, so invented ones cannot hide them.
    package static let builtIn: Set<String> = [
        "ASK", "BUSY", "BUSYGROUP", "BUSYKEY", "CLUSTERDOWN", "CROSSSLOT", "DENIED", "ERR", "EXECABORT",
        "INVALIDOBJ", "IOERR", "LOADING", "MASTERDOWN", "MISCONF", "MOVED", "NOAUTH", "NOGROUP",
        "NOMASTERLINK", "NOPERM", "NOPROTO", "NOREPLICAS", "NOSCRIPT", "NOTBUSY", "OOM", "READONLY",
        "REPLTIMEOUT", "TRYAGAIN", "UNBLOCKED", "UNKILLABLE", "WRONGPASS", "WRONGTYPE",
    ]
    /// Any other code is told apart only while fewer than this many are known.
    package static let othersMax = 96

    /// A byte of a code as INFO shows it. Anything that a reader of INFO could take for a separator becomes `_`.
    package static func printable(_ byte: UInt8) -> Unicode.Scalar {
        (33...126).contains(byte) && !":,=#".utf8.contains(byte) ? Unicode.Scalar(byte) : "_"
    }
}
