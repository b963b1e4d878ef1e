import Configuration
import Keyspace
import Wire

/// What compression would save on some values, as a node would do it with one dictionary and its default settings.
package enum SavingEstimate {
    /// For each value, the share of its bytes that would be saved; 0 for one that would stay plain. Each half is compressed with a
    /// dictionary that was trained on the other.
    package static func shares(of values: [[UInt8]]) -> [Double] {
        let (settings, compressor) = (CompressionSettings(), ZstdCompressor())
        let dictionaries = (0..<2).map { half in
            var samples = Samples()
            for index in stride(from: 1 - half, to: values.count, by: 2) where !samples.isFull {
                let value = values[index]
                samples.add(value.span.raw)
            }
            return samples.train()
        }
        return values.enumerated().map { index, value in
            let packed =
                compressor.compress(value.span.raw, with: dictionaries[index % 2])
                + Shard.compressedHeaderBytes
            guard packed < value.count, settings.accepts(packed, for: value.count) else { return 0 }
            return 1 - Double(packed) / Double(value.count)
        }
    }
}
