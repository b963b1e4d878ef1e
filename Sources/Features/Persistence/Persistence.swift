// Persistence: the files that hold a node's data. The formats themselves are in Durability.
//
//   Snapshots/   `Snapshots`, one per core, and the shared `SnapshotStatus`: SAVE, BGSAVE, save points and SHUTDOWN. The same jobs
//                write the base of an AOF rewrite and the snapshot of a full sync. File events come in, file operations go out.
//   Loading/     the part of `Snapshots` that reads an RDB file: at the start, for DEBUG RELOAD and in a full sync.
//   AOF/         the append-only file: its writer, rewrites, replay, and its folder with the manifest.
//   RDB/         `coronet check rdb`, and the removal of files that a killed process has left.
//
// Inspection, checks and repairs block; they run before the cores start or on the disk thread.
