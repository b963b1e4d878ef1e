/// Tells whether two spans are the same memory. It keeps nothing alive, and gives no access to the bytes.
package struct BytesIdentity: Equatable {
    private let address: Int
    private let count: Int

    package init(_ bytes: RawSpan) {
        // Unsafe: the address is only compared.
        address = unsafe bytes.withUnsafeBytes { Int(bitPattern: $0.baseAddress) }
        count = bytes.byteCount
    }
}
