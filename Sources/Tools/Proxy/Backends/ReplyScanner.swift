import Wire

/// Finds where each reply on a connection to a node ends. It sees every byte once and keeps none, so a reply can be
/// discarded while it arrives.
///
/// It checks only the framing. A script decides the depth of its reply, the length of its lines and the text of its
/// numbers, and none of these may break a connection that other clients share.
struct ReplyScanner {
    enum Outcome: Equatable {
        /// The current reply ends after this many of the given bytes.
        case end(Int)
        /// All given bytes belong to the current reply.
        case incomplete
        /// The stream is not RESP. The scanner must not be used again.
        case malformed
    }

    private enum Phase { case type, text, length, payload, lineFeed }

    /// Limits a length, a count, and the number of elements that are still to come.
    private static let numberMax = 1 << 48

    private var phase = Phase.type
    /// Nil once the payload of a string has begun.
    private var kind: ReplyKind?
    /// The length or count so far; in a payload, the bytes that are left.
    private var number = 0
    private var hasDigits = false
    private var isNegative = false
    private var elementsLeft = 1

    /// - Parameter bytes: Those that follow what earlier calls have consumed.
    mutating func scan(_ bytes: RawSpan) -> Outcome {
        var index = 0
        while index < bytes.byteCount {
            if phase == .payload, number > 0 {
                let count = min(number, bytes.byteCount - index)
                (index, number) = (index + count, number - count)
                continue
            }
            let byte = bytes.byte(at: index)
            index += 1
            guard accept(byte) else { return .malformed }
            if elementsLeft == 0 {
                elementsLeft = 1
                return .end(index)
            }
        }
        return .incomplete
    }

    @inline(__always)
    private mutating func accept(_ byte: UInt8) -> Bool {
        let isReturn = byte == UInt8(ascii: "\r")
        switch phase {
        case .type:
            (kind, number, hasDigits, isNegative) = (ReplyKind(rawValue: byte), 0, false, false)
            switch kind {
            case nil: return false
            case .status, .error, .integer, .null, .boolean, .double, .bigNumber: phase = .text
            default: phase = .length
            }
        case .text: if isReturn { phase = .lineFeed }
        case .length where isReturn:
            phase = .lineFeed
            return isNegative ? number == 1 && (kind == .bulk || kind == .array) : hasDigits
        case .length where byte == UInt8(ascii: "-") && !hasDigits && !isNegative: isNegative = true
        case .length:
            let digit = byte &- UInt8(ascii: "0")
            (number, hasDigits) = (number * 10 + Int(digit), true)
            return digit <= 9 && number <= Self.numberMax
        case .payload:
            phase = .lineFeed
            return isReturn
        case .lineFeed:
            endLine()
            return byte == UInt8(ascii: "\n") && elementsLeft <= Self.numberMax
        }
        return true
    }

    private mutating func endLine() {
        phase = .type
        switch isNegative ? nil : kind {
        case .bulk, .bulkError, .verbatim: (phase, kind) = (.payload, nil)
        case .array, .set, .push: elementsLeft += number - 1
        case .map: elementsLeft += 2 * number - 1
        // An attribute precedes the element that it describes.
        case .attribute: elementsLeft += 2 * number
        default: elementsLeft -= 1
        }
    }
}
