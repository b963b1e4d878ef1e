// PersistenceFiles: AOF folders and RDB files on disk: the manifest, inspection before a start, `coronet check`
// and repair. These calls block. The formats themselves are in Durability.
