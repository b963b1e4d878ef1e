import Glibc
import Synchronization

/// One connection's encryption, without I/O: ciphertext goes in and comes out through memory. One thread uses it at a time.
package protocol SecureChannel: AnyObject {
    /// Takes a copy of received bytes.
    func feed(_ ciphertext: RawSpan)

    /// Advances the handshake as far as the bytes fed allow. Takes milliseconds, so a core never calls it.
    func handshake() -> HandshakeStep

    /// On a server, before a step: whether the client needs more of the handshake before it can send requests.
    var owesHandshake: Bool { get }

    /// Nil unless the peer has shown a certificate that was verified.
    var peerNames: CertificateNames? { get }

    /// Decrypts into the front of `buffer`.
    func read(into buffer: UnsafeMutableRawBufferPointer) -> (count: Int, rest: ChannelInput)

    /// Encrypts all of `plaintext` into the output. Returns the cause of a failure.
    func write(_ plaintext: UnsafeRawBufferPointer) -> String?

    /// The ciphertext produced since the last call. It stays in place until the next call or `trim`.
    func takeOutput() -> UnsafeRawBufferPointer

    /// Frees large buffers. What `takeOutput` returned must have been sent.
    func trim()

    /// Adds the notice of an orderly close to the output, unless the channel has failed.
    func shutDown()
}

extension SecureChannel {
    package var owesHandshake: Bool { false }
    package var peerNames: CertificateNames? { nil }
}

/// What a certificate calls its holder. The names are whole, even if they contain a zero byte.
package struct CertificateNames {
    /// The subject's first common name, in UTF-8.
    package let commonName: [UInt8]?
    /// The URIs among the subject's alternative names.
    package let uris: [[UInt8]]

    package init(commonName: [UInt8]?, uris: [[UInt8]]) { (self.commonName, self.uris) = (commonName, uris) }
}

package enum HandshakeStep: Equatable, Sendable {
    case needsInput
    case done
    case failed(String)
}

/// What follows the bytes that a channel has decrypted.
package enum ChannelInput: Equatable, Sendable {
    /// Nothing until more is fed.
    case drained
    /// Nothing until more is fed, and the channel has output of its own to send, such as an alert.
    case answered
    /// The buffer was too small.
    case more
    /// The peer has closed its side in order.
    case ended
    case failed(String)
}

/// Makes the channels of a listener or of outgoing connections. Shared by all rings.
package protocol ChannelSource: Sendable {
    var workers: HandshakeWorkers { get }

    /// - Parameter host: The server that is being connected to; nil for an accepted connection.
    func makeChannel(host: String?) -> any SecureChannel

    /// Reports why a connection is closed. `peer` is its address.
    func report(_ cause: String, peer: String)
}

/// Numbers the causes of channel failures, so that an event can carry one in place of an errno value. `errorName` knows them.
enum ChannelErrors {
    private static let first: Int32 = 1 << 20
    /// Causes are fixed phrases. Beyond this many, new ones become EPROTO.
    private static let countMax = 1024
    private static let names = Mutex<[String]>([])

    static func code(for cause: String) -> Int32 {
        let name = "TLS: \(cause)"
        return names.withLock { names in
            if let index = names.firstIndex(of: name) { return first + Int32(index) }
            guard names.count < countMax else { return EPROTO }
            names.append(name)
            return first + Int32(names.count - 1)
        }
    }

    static func name(of code: Int32) -> String? {
        guard code >= first else { return nil }
        return names.withLock { Int(code - first) < $0.count ? $0[Int(code - first)] : nil }
    }
}
