// Compression: keeps the strings that are not in use compressed, with zstd and dictionaries that are trained on the node's own values.
//
// `CoreCompression` lives on one core and works on its shard in slices: `SweepSchedule` says when to look for which values, and
// `DriftWatch` when a key group needs another dictionary. Dictionaries are immutable and shared by all cores (`NodeDictionaries`).
// Reading a compressed value is the shard's business (`Shard.value(of:)`), which calls a `FrameDecoder`.
