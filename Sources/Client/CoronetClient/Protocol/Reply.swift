import NIOCore

/// A RESP3 value. Ask a command for this type to get its reply as it came.
public enum Reply: Hashable, Sendable {
    /// No value.
    case null
    /// A status such as `OK`, or a big number.
    case status(String)
    /// A bulk or verbatim string.
    case bytes(ByteBuffer)
    /// An integer.
    case integer(Int)
    /// A floating-point number.
    case double(Double)
    /// A boolean.
    case boolean(Bool)
    /// An array or a set.
    case array([Reply])
    /// A map.
    case map([Reply: Reply])
    /// An error inside an array. An error on its own is thrown.
    case error(String)

    var kind: String {
        switch self {
        case .null: "null"
        case .status, .bytes: "a string"
        case .integer: "an integer"
        case .double: "a double"
        case .boolean: "a boolean"
        case .array(let elements): "an array of \(elements.count)"
        case .map: "a map"
        case .error: "an error"
        }
    }

    package var text: String? {
        switch self {
        case .status(let text): text
        case .bytes(let bytes): String(buffer: bytes)
        case .integer(let number): String(number)
        default: nil
        }
    }

    package var elements: [Reply] { if case .array(let elements) = self { elements } else { [] } }

    subscript(field: String) -> Reply? {
        guard case .map(let fields) = self else { return nil }
        return fields[.bytes(ByteBuffer(string: field))] ?? fields[.status(field)]
    }

    package func element(_ index: Int) throws(ClientError) -> Reply {
        guard case .array(let elements) = self, index < elements.count else {
            throw ClientError(expected: "an array of at least \(index + 1)", got: self)
        }
        return elements[index]
    }

    package func throwIfError() throws(ClientError) {
        if case .error(let message) = self { throw ClientError(server: message) }
    }
}
