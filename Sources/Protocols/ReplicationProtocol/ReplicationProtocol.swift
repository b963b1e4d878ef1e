// Replication: Redis's replication protocol as pure machines. Bytes and times go in, decisions come out; sockets, cores
// and the journal are Node's business. Times are milliseconds of the monotonic clock.
//
//   on a replica   Handshake ─▶ SnapshotTransfer (full sync only) ─▶ StreamScanner
//   on a primary   ReplicationHistory decides on PSYNC; ReplicaRoster counts acknowledgements
//
// Between Coronet nodes the stream is cut into frames and sent over a connection per core (Flows/):
//
//   on a primary   FlowSchedule says which connection sends the next frame
//   on a replica   FlowHandshake ─▶ FrameReader on every core ─▶ FrameMerger ─▶ an ApplyPhase for the cores
