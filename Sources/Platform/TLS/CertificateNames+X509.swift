import COpenSSL
import Reactor

extension CertificateNames {
    init(of certificate: OpaquePointer) {
        unsafe self.init(commonName: Self.commonName(of: certificate), uris: Self.uris(of: certificate))
    }

    private static func commonName(of certificate: OpaquePointer) -> [UInt8]? {
        let subject = unsafe X509_get_subject_name(certificate)
        let place = unsafe X509_NAME_get_index_by_NID(subject, NID_commonName, -1)
        return unsafe place < 0
            ? nil : utf8(of: X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, place)))
    }

    private static func uris(of certificate: OpaquePointer) -> [[UInt8]] {
        guard let decoded = unsafe X509_get_ext_d2i(certificate, NID_subject_alt_name, nil, nil) else {
            return []
        }
        let names = OpaquePointer(decoded)
        defer { unsafe GENERAL_NAMES_free(names) }
        return unsafe (0..<OPENSSL_sk_num(names)).compactMap { place in
            let name = unsafe OPENSSL_sk_value(names, place).assumingMemoryBound(to: GENERAL_NAME.self)
            return unsafe name.pointee.type == GEN_URI
                ? utf8(of: name.pointee.d.uniformResourceIdentifier) : nil
        }
    }

    private static func utf8(of text: UnsafePointer<ASN1_STRING>?) -> [UInt8]? {
        var bytes: UnsafeMutablePointer<UInt8>? = nil
        let count = unsafe ASN1_STRING_to_UTF8(&bytes, text)
        guard count >= 0 else {
            ERR_clear_error()
            return nil
        }
        defer { unsafe CRYPTO_free(bytes, nil, 0) }
        return unsafe Array(UnsafeBufferPointer(start: bytes, count: Int(count)))
    }
}
