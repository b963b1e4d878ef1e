// Bounds: the numbers that limit a node's batches, buffers, pools and slices of time, in a form that a simulation can shrink.
//
// The code behind a bound runs only when the bound is reached, which random requests hardly ever do. With small bounds they do so all
// the time. FoundationDB's simulator treats its knobs in the same way.

/// Says of a number whether a simulation may change it. In a release build both functions are that number, as if it stood alone.
@usableFromInline package enum Bound {
    /// Why a simulation leaves a number as it is.
    @usableFromInline package enum Reason {
        /// It is a unit, a ratio or a part of a format, and limits nothing.
        case scale
        /// Users can rely on it, so another value would be wrong.
        case promised
        /// It decides only when statistics are taken or lines are logged.
        case reporting
        /// It concerns threads, the kernel or a tool, which a simulation does not have.
        case notSimulated
    }

    @inlinable @inline(__always)
    package static func fixed<Number: Numeric>(_ value: Number, _ reason: Reason) -> Number { value }

    #if DEBUG
        /// A bound on which only speed and memory depend. The node must be right with any value from `least` to `value`, whatever the
        /// other bounds are. It stays the same throughout a run, so declare it as a computed property, or use it in place.
        @usableFromInline package static func varied<Number: BinaryInteger>(
            _ value: Number, atLeast least: Number, file: StaticString = #fileID,
            member: StaticString = #function
        ) -> Number {
            guard let bounds = SmallBounds.current else { return value }
            return Number(bounds.value(Int(value), atLeast: Int(least), file: file, member: member))
        }
    #else
        @inlinable @inline(__always)
        package static func varied<Number: BinaryInteger>(_ value: Number, atLeast least: Number) -> Number {
            value
        }
    #endif
}
