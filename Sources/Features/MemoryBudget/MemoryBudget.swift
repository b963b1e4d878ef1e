// MemoryBudget: keeps a node within `maxmemory`, and wins back the memory between blocks.
//
//   CoreMemory    one core's part: publishes what the core uses, and has `makeRoom`, which a write above the limit calls
//   NodeMemory    what the cores share: the totals and the peak
//   Eviction/     which core frees how much, and when, by where the worst keys are. The shard chooses among its own.
//   Compaction/   `activedefrag`, and how many free pages a shard keeps
//
// Node counts the clients' buffers, since that walks the connections, and passes the sum in.
