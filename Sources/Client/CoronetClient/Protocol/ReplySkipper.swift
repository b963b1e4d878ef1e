import NIOCore

/// Discards the rest of a reply while it arrives, whatever its size and depth.
struct ReplySkipper {
    private static let headerMax = 24
    private static let numberMax = 1 << 48

    private var elementsLeft: Int
    private var bytesLeft = 0
    /// The start of the current line.
    private var line: [UInt8] = []

    init(elements: Int) { elementsLeft = elements }

    /// Consumes bytes up to the end of the reply. Returns whether it has reached that.
    mutating func skip(_ buffer: inout ByteBuffer) throws(ClientError) -> Bool {
        while true {
            let count = min(bytesLeft, buffer.readableBytes)
            buffer.moveReaderIndex(forwardBy: count)
            bytesLeft -= count
            if bytesLeft == 0, elementsLeft == 0 { return true }
            guard let byte: UInt8 = buffer.readInteger() else { return false }
            if byte == UInt8(ascii: "\n") {
                try endLine()
            } else if line.count < Self.headerMax {
                line.append(byte)
            }
        }
    }

    private mutating func endLine() throws(ClientError) {
        defer { line.removeAll(keepingCapacity: true) }
        elementsLeft -= 1
        guard let type = line.first.map({ Unicode.Scalar($0) }), "$=!*~>%|".unicodeScalars.contains(type)
        else {
            return
        }
        guard let number = Int(String(decoding: line.dropFirst().dropLast(), as: UTF8.self)),
            (-1...Self.numberMax).contains(number), elementsLeft <= Self.numberMax
        else { throw ClientError(.malformedReply, "the server sent an invalid length", mayHaveRun: true) }
        guard number >= 0 else { return }
        switch type {
        case "$", "=", "!": bytesLeft = number + 2
        case "%": elementsLeft += 2 * number
        case "|": elementsLeft += 2 * number + 1
        default: elementsLeft += number
        }
    }
}
