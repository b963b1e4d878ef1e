import Links
import Testing

@Suite struct SocketAddressTests {
    @Test func hostsAreCutOutOfAddresses() {
        #expect(SocketAddress.host(of: "10.0.0.1:6379") == "10.0.0.1")
        #expect(SocketAddress.host(of: "[::1]:6379") == "::1")
        #expect(SocketAddress.host(of: "[::ffff:10.0.0.1]:6379") == "10.0.0.1")
        #expect(SocketAddress.host(of: "") == "127.0.0.1")
    }
}
