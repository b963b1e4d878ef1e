// MemoryBudget: `maxmemory`: eviction and compaction.
// A feature: it has one state per core, and answers with actions (see Hooks).
