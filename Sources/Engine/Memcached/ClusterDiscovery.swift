import Wire

/// The answer to ElastiCache's auto discovery: a cluster of one server, in a configuration that never changes.
///
/// Source: "Adding auto discovery to your Memcached client library" in Amazon's manual.
package struct ClusterDiscovery {
    /// What clients read instead if the server lacks `config get cluster`, or speaks the binary protocol.
    static var key: StaticString { "AmazonElastiCache:cluster" }

    /// A version, and `name|address|port` of each server.
    let configuration: [UInt8]

    package init(host: String, port: UInt16) { configuration = Array("1\n\(host)|\(host)|\(port)\n".utf8) }

    func write(asValue: Bool, into text: inout ByteBuffer) {
        text.append(asValue ? "VALUE \(Self.key)" : "CONFIG cluster")
        text.append(" 0 \(configuration.count)\r\n")
        text.append(configuration)
        text.appendLine("\r\nEND")
    }
}
