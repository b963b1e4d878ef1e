/// A new name for a temporary file of a full sync. It names this process, so that a later start can remove what a killed one has left.
package func newSyncFileName() -> String {
    "temp-\(ProcessReport.processID).\(UInt32.random(in: 0 ... .max)).sync.rdb"
}
