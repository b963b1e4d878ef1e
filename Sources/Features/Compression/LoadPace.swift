/// When a shard that is being loaded is swept. Pure.
///
/// A sweep looks at every key, so each waits until the shard has grown by a part of its size. The part is small only where memory is short
/// and the last sweep has freed some.
struct LoadPace {
    private var bytesAfterSweep = 0
    private var wasProductive = true
    /// The load has ended, and what it brought last has yet to be swept.
    private(set) var needsLastSweep = false
    private var isLastSweep = false

    /// Without pressure a load goes on while dictionaries are made, until so many bytes wait to be compressed.
    static var unsweptBytesMax: Int { 64 << 20 }

    func unsweptBytes(used: Int) -> Int { used - bytesAfterSweep }

    func isDue(used: Int, isPressed: Bool) -> Bool {
        let part = isPressed ? (wasProductive ? 128 : 16) : (wasProductive ? 16 : 2)
        return unsweptBytes(used: used) > max(isPressed ? 0 : 4 << 20, used / part)
    }

    mutating func follow(isLoading: Bool, used: Int) {
        bytesAfterSweep = min(bytesAfterSweep, used)
        if isLoading { (needsLastSweep, isLastSweep) = (true, false) }
    }

    mutating func beginSweep(isLoading: Bool) { isLastSweep = !isLoading }

    mutating func endSweep(used: Int, freed: Int) {
        wasProductive = freed > 0 && freed > unsweptBytes(used: used + freed) / 16
        bytesAfterSweep = used
        if isLastSweep { needsLastSweep = false }
    }
}
