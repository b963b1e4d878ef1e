import Keyspace
import Reactor

/// What the decoders of one shard share. Used by whichever core has that shard.
final class Decoding {
    /// Made when it is needed.
    var decompressor: ZstdDecompressor?
    var count: UInt64 = 0
    var cycles: UInt64 = 0
}

/// Unpacks a shard's values of one dictionary, and keeps that alive. The shard lets go of it with its last value.
final class FrameDecoder: ValueDecoder {
    let dictionary: ValueDictionary?
    private let decoding: Decoding

    init(_ dictionary: ValueDictionary?, _ decoding: Decoding) {
        (self.dictionary, self.decoding) = (dictionary, decoding)
    }

    var number: Int { dictionary?.number ?? 0 }

    func decode(_ frame: RawSpan, into plain: inout MutableRawSpan) {
        let began = Cycles.now()
        let decompressor = decoding.decompressor ?? ZstdDecompressor()
        decoding.decompressor = decompressor
        decompressor.decompress(frame, with: dictionary?.tables, into: &plain)
        decoding.count &+= 1
        decoding.cycles &+= Cycles.now() &- began
    }
}
