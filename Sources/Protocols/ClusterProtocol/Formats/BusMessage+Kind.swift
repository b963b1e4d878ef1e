extension BusMessage {
    /// Whether a frame that `encoded` has made carries a pub/sub message.
    package static func isPublication(_ frame: [UInt8]) -> Bool {
        let kind = Kind(rawValue: UInt16(frame[12]) << 8 | UInt16(frame[13]))
        return kind == .publish || kind == .publishShard
    }
}
