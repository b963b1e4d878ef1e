// Keys that the node keeps for itself: the stamps of merged keys. While `reservesKeys` is set they are not listed or evicted.
extension Shard {
    package var reservesKeys: Bool {
        get { groups.reservesKeys }
        set { groups.reservesKeys = newValue }
    }

    package static let reservedPrefix = Array("__region__:".utf8)

    package static func isReserved(_ key: RawSpan) -> Bool {
        let bytes = Span<UInt8>(_bytes: key)
        return bytes.count > reservedPrefix.count
            && reservedPrefix.indices.allSatisfy { bytes[$0] == reservedPrefix[$0] }
    }
}
