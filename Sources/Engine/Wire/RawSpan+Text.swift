extension RawSpan {
    /// The bytes as text; what is no UTF-8 is replaced. For names and messages, not for data.
    package var text: String { String(decoding: copied(), as: UTF8.self) }
}
