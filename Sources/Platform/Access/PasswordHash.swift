import COpenSSL

/// The SHA-256 of a password.
package struct PasswordHash: Sendable, Equatable {
    /// 64 lower-case hexadecimal digits.
    let digits: [UInt8]

    private static let alphabet = Array("0123456789abcdef".utf8)

    init(of password: [UInt8]) {
        var digest = [UInt8](repeating: 0, count: Int(SHA256_DIGEST_LENGTH))
        // OpenSSL reads `password.count` bytes and writes one digest, during the call only.
        let isHashed = unsafe SHA256(password, password.count, &digest) != nil
        precondition(isHashed, "OpenSSL provides SHA-256")
        digits = digest.flatMap { [Self.alphabet[Int($0 >> 4)], Self.alphabet[Int($0 & 15)]] }
    }

    init(digits: [UInt8]) throws(RuleError) {
        guard digits.count == 64, digits.allSatisfy(Self.alphabet.contains) else {
            throw RuleError(
                "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
            )
        }
        self.digits = digits
    }

    /// Takes the same time wherever the two differ.
    package static func == (left: PasswordHash, right: PasswordHash) -> Bool {
        zip(left.digits, right.digits).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }

    /// ACL GENPASS: hexadecimal digits from the system's secure generator.
    package static func randomPassword(bits: Int) -> [UInt8] {
        (0..<(bits + 3) / 4).map { _ in alphabet[Int.random(in: 0..<16)] }
    }
}
