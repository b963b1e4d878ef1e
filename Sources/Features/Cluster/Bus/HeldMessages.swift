import Hooks

/// The pub/sub messages among the bus frames that wait for nodes.conf. Lives on core 0.
///
/// The protocol repeats its own frames but not these, so they are never dropped to make room. Beyond `bytesMax` publishers wait for
/// their replies while the file is being saved, and get an error while it cannot be.
struct HeldMessages {
    static var bytesMax: Int { 16 << 20 }

    var bytes = 0
    /// Batches of PUBLISH commands whose replies wait; each connection has a bounded number.
    var waiting: [(origin: CoreID, batch: UInt64)] = []

    var isFull: Bool { bytes > Self.bytesMax }
}
