import Foundation
import NIOCore

/// What identifies a value within a ``Cache``.
public protocol CacheKey: Hashable, Sendable {
    /// The part of the server's key after `name:`. Different keys must give different strings.
    var cacheKey: String { get }
}

extension CacheKey where Self: CustomStringConvertible {
    /// The description.
    public var cacheKey: String { description }
}

extension CacheKey where Self: NSObject {
    /// The description. Traps if that is the inherited one, which is the object's memory address: a later object may get the same.
    public var cacheKey: String {
        let (text, address) = (description, String(UInt(bitPattern: ObjectIdentifier(self)), radix: 16))
        precondition(
            !text.hasSuffix(address + ">"),
            "\(Self.self) is described by its memory address; give it a cacheKey")
        return text
    }
}

extension String: CacheKey {}
extension Int: CacheKey {}
extension Int64: CacheKey {}
extension UUID: CacheKey {}

/// Converts values to the bytes that the server stores, and back. Nothing is added, so other languages can share the keys.
public struct Codec<Value: Sendable>: Sendable {
    private let encode: @Sendable (Value) throws -> Data
    private let decode: @Sendable (Data) throws -> Value

    /// Creates a codec. An entry that `decode` rejects is deleted and loaded again.
    public init(
        encode: @escaping @Sendable (Value) throws -> Data, decode: @escaping @Sendable (Data) throws -> Value
    ) {
        self.encode = encode
        self.decode = decode
    }

    func bytes(_ value: Value?) throws -> ByteBuffer {
        guard let value else { return .absent }
        let bytes = ByteBuffer(bytes: try encode(value))
        guard bytes != .absent else { throw CacheError.reservedValue }
        return bytes
    }

    func value(_ bytes: ByteBuffer) throws -> Value? {
        bytes == .absent ? nil : .some(try decode(Data(bytes.readableBytesView)))
    }
}

extension Codec where Value: Codable {
    /// JSON with sorted keys, so that equal values have equal bytes.
    public static var json: Self {
        let (encoder, decoder) = (JSONEncoder(), JSONDecoder())
        encoder.outputFormatting = .sortedKeys
        return Self(encode: { try encoder.encode($0) }, decode: { try decoder.decode(Value.self, from: $0) })
    }
}

extension Codec<String> {
    /// The string's UTF-8, without quotes.
    public static var utf8: Self {
        Self(encode: { Data($0.utf8) }, decode: { String(decoding: $0, as: UTF8.self) })
    }
}

extension ByteBuffer {
    /// The entry for a row that does not exist.
    static let absent = ByteBuffer(string: "\0coronet:absent")
}
