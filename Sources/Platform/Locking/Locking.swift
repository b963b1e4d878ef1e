// Locking: who may touch the keys of one shard while commands on several shards are under way (`LockTable`), the counts
// that let a read without locks notice such a command (`MultiWrites`), and the time at which it reaches all shards (`Fence`).
// It knows hashes of keys, not commands or messages.
