// Placement: which core serves a connection. The kernel chooses one, its home. A connection that keeps writing to the keys of one other
// core migrates there, which saves two wake-ups a request, and returns when that core gets busy.
//
// `CorePlacement` decides, on the connection's core. `NodePlacement` has what the cores must know of each other for that.
