// What a snapshot has handed out of a home bucket, in its walk word:
//
//      63                         11       10      9      0
//     | deadline bound              | whole | slots 10   |
//
// - *whole*: all entries of this home have been, wherever they lie; what comes to the home from now on need not be.
// - *slots*: the entries in these slots of the bucket have been by themselves, or have come since the snapshot began:
//   entries of this home, and of the one before that were spilled here. A mark goes with its entry when that moves.
//
// A snapshot clears the marks of a segment when it first comes to it, so beginning one costs nothing. A stash bucket has no
// room for marks: its entries are handed out with the whole of their home.

extension Bucket {
    /// Whether the snapshot has handed out all entries of this home.
    var isHandedOut: Bool { walk & 1 << 10 != 0 }

    /// The slots here that the snapshot need not look at, whichever home their entries belong to.
    var slotsHandedOut: UInt32 { UInt32(walk & 0x3FF) }

    /// All entries of this home are handed out.
    func markHome() { walk |= 1 << 10 }

    /// The entry in a slot is handed out, or has not been there when the snapshot began.
    func mark(_ slot: Int) { walk |= 1 << UInt64(slot) }

    /// The entry that has come to a slot brings no mark.
    func clearMark(_ slot: Int) { walk &= ~(1 << UInt64(slot)) }

    /// The entry that has come to a slot brings its mark from a slot of another home bucket.
    func takeMark(_ slot: Int, from other: Bucket, _ otherSlot: Int) {
        if other.walk >> UInt64(otherSlot) & 1 != 0 { mark(slot) } else { clearMark(slot) }
    }
}

extension Segment {
    /// Before a snapshot reads or sets marks here: clears those of an older one.
    func prepareMarks(for snapshot: UInt64) {
        let number = UInt32(truncatingIfNeeded: snapshot)
        if snapshotNumber == number { return }
        snapshotNumber = number
        for home in 0..<Segment.homeCount { bucket(home).walk &= ~0x7FF }
    }
}
