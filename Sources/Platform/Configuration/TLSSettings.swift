/// Which connections use TLS. Certificates and ciphers are read from the store when they are loaded.
package struct TLSSettings: Sendable, Equatable {
    /// The part of a client's certificate that names its user.
    package enum UserField: String, Sendable {
        case commonName = "CN"
        case uri = "URI"
    }

    /// 0: off.
    package let port: UInt16
    /// The TLS port of core 0; 0 if the cores have none.
    package let corePortBase: UInt16
    /// With `port 0`, core ports are not a way around TLS.
    package let allowsPlainCorePorts: Bool
    package let coversMemcached: Bool
    package let coversReplication: Bool
    package let coversCluster: Bool
    /// `cluster-announce-tls-port`; 0: the real one.
    package let announcedPort: UInt16
    /// `tls-auth-clients-user`; nil if it is off.
    package let userField: UserField?

    package init(_ store: SettingsStore = SettingsStore()) {
        port = store.integer("tls-port")
        allowsPlainCorePorts = port == 0 || store["port"] != "0"
        var base: UInt16 = store.integer("tls-core-port-base")
        if base == 0, !allowsPlainCorePorts { base = store.integer("core-port-base") }
        if base == 0 { base = UInt16(clamping: Int(port) + 1) }
        corePortBase = port != 0 && store.flag("core-ports") ? base : 0
        coversMemcached = store.flag("tls-memcached") && store["memcached-port"] != "0"
        coversReplication = store.flag("tls-replication")
        coversCluster = store.flag("tls-cluster")
        announcedPort = store.integer("cluster-announce-tls-port")
        userField = UserField(rawValue: store["tls-auth-clients-user"])
    }
}
