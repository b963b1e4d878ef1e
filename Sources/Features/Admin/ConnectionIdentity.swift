import ReplicationProtocol

/// What a client says of itself; made only when it does.
package struct ConnectionIdentity {
    package var name: [UInt8] = []
    package var libraryName: [UInt8] = []
    package var libraryVersion: [UInt8] = []
    /// The peer's address, once a monitor has asked for it.
    package var address = ""
    private var boxedOptions: BoxedOptions?

    /// Few connections are replicas, so their options lie outside the connection.
    private indirect enum BoxedOptions {
        case options(ReplicaOptions)
    }

    package var replicaOptions: ReplicaOptions {
        get { if case .options(let options) = boxedOptions { options } else { ReplicaOptions() } }
        set { boxedOptions = .options(newValue) }
    }

    package init() {}
}
