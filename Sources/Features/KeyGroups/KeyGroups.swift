// KeyGroups: who uses the cache (`key-group`), and what more memory would buy (`hit-ratio-curve`).
//
//   CoreKeyGroups   one core's part: follows the settings, publishes what the groups with limits hold, evicts for a group's `max`
//   GroupBoard      what the cores share about those groups: their bytes, and which core has to free how much
//   KeyGroupReport  `INFO keygroups` and MEMORY CURVE, from the reports of all cores
//   KeySample       MEMORY SAMPLE, for `coronet keys`
//
// The shard does the counting and the simulation (`GroupLedger`, `SimulatedCaches`), because only it sees every change of a key.
// It also leaves the keys of a group within its reserve out of the node's eviction; this module tells it which groups those are.
