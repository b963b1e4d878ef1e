import BasicContainers
import Bounds
import Buffers
import Reactor

/// The waves of one core that are being collected or are under way, by number. Lives on that core.
struct WaveTable: ~Copyable {
    /// So many idle waves keep their memory.
    private static var pooledMax: Int { Bound.varied(8, atLeast: 1) }

    private var waves = UniqueArray<Wave>()
    private var free = ReusedList<Int32>()
    /// The numbers of the turn's wave and of the `DividedWork` that is being made.
    private var (ordinary, locking) = (Int32?.none, Int32?.none)

    var isEmpty: Bool { free.count == waves.count }

    subscript(number: Int32) -> Wave {
        @inline(__always) _read { yield waves[Int(number)] }
        @inline(__always) _modify { yield &waves[Int(number)] }
    }

    /// The number of the wave that is being collected.
    @inline(__always)
    mutating func open(isStep: Bool) -> Int32 {
        if let number = isStep ? locking : ordinary { return number }
        let number = free.popLast() ?? Int32(waves.count)
        if number == waves.count { waves.append(Wave()) }
        if isStep { locking = number } else { ordinary = number }
        return number
    }

    /// Later requests begin another wave. Returns the number of the one that was being collected.
    @discardableResult
    mutating func close(isStep: Bool) -> Int32? { isStep ? locking.take() : ordinary.take() }

    /// All requests of a wave have their replies. Returns the pinned values that none of them has taken.
    mutating func recycle(_ number: Int32) -> [PinnedValue] {
        // A transaction's read of this core's shard may be answered within its turn.
        if ordinary == number { ordinary = nil }
        let unused = waves[Int(number)].reset()
        free.append(number)
        if free.count > Self.pooledMax {
            // The waves that have their memory are used first.
            waves[Int(number)] = Wave()
            for place in free.indices.dropFirst().reversed() { free[place] = free[place - 1] }
            free[0] = number
        }
        return unused
    }
}
