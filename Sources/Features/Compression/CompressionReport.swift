import Hooks
import Keyspace

/// What INFO shows of one core, or of all.
package struct CompressionReport: Sendable {
    /// Since the start or CONFIG RESETSTAT.
    struct Counts: Sendable {
        var compressions: UInt64 = 0
        var rejections: UInt64 = 0
        var promotions: UInt64 = 0
        var trainings: UInt64 = 0
        var sliceNanos: UInt64 = 0
        var trainingNanos: UInt64 = 0
        var sliceNanosMax: UInt64 = 0
    }

    var isOn = false
    var totals = CompressedTotals()
    var counts = Counts()
    var decompressions: UInt64 = 0
    var decompressionMicros = 0.0
    var dictionaryCount = 0
    /// Bytes of dictionaries and work buffers.
    package var overheadBytes = 0

    init() {}

    package init(sumOf cores: [CompressionReport]) {
        for core in cores {
            isOn = isOn || core.isOn
            totals.add(core.totals)
            counts.compressions += core.counts.compressions
            counts.rejections += core.counts.rejections
            counts.promotions += core.counts.promotions
            counts.trainings += core.counts.trainings
            counts.sliceNanos += core.counts.sliceNanos
            counts.trainingNanos += core.counts.trainingNanos
            counts.sliceNanosMax = max(counts.sliceNanosMax, core.counts.sliceNanosMax)
            decompressions += core.decompressions
            decompressionMicros += core.decompressionMicros
            dictionaryCount += core.dictionaryCount
            overheadBytes += core.overheadBytes
        }
    }

    package var infoLines: InfoLines {
        var info = InfoLines()
        info.field("compression_enabled", isOn ? 1 : 0)
        info.field("compressed_values", totals.count)
        info.field("compressed_plain_bytes", totals.plainBytes)
        info.field("compressed_stored_bytes", totals.storedBytes)
        info.field("compression_dictionaries", dictionaryCount)
        info.field("compression_overhead_bytes", overheadBytes)
        info.field("compression_saved_bytes", max(0, totals.plainBytes - totals.storedBytes - overheadBytes))
        info.field("compressions", counts.compressions)
        info.field("compression_rejections", counts.rejections)
        info.field("compression_promotions", counts.promotions)
        info.field("compression_trainings", counts.trainings)
        info.field("decompressions", decompressions)
        info.field("compression_cpu_usec", counts.sliceNanos / 1000)
        info.field("compression_training_cpu_usec", counts.trainingNanos / 1000)
        info.field("decompression_cpu_usec", UInt64(decompressionMicros))
        info.field("compression_longest_slice_usec", counts.sliceNanosMax / 1000)
        return info
    }
}
