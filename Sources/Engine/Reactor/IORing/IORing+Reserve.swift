extension IORing {
    /// A socket ID that no socket will get, for a client that lives inside the process.
    package mutating func reserveSocket() -> SocketID { sockets.reserve() }
}
