// KeyGroups: who uses the cache (`key-group`), and what more memory would buy (`hit-ratio-curve`).
//
//   CoreKeyGroups   one core's part: follows the settings, counts the keys that were there before, and sizes the curve
//   KeyGroupReport  `INFO keygroups` and MEMORY CURVE, from the reports of all cores
//   KeySample       MEMORY SAMPLE, for `coronet keys`
//
// The shard does the counting and the simulation (`GroupLedger`, `SimulatedCaches`), because only it sees every change of a key.
// `MemoryBudget` keeps the limits.
