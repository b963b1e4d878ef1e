// Reactor: one ring on one thread.
//
// Everything that touches the kernel's network path lives here: submission, completions (pulled in batches, not
// called back), receive buffers, sends, accepts, cancellation, wake-ups between cores, pinning; and files,
// since they go through the same ring.
// A ring belongs to the thread that made it; nothing here is shared except what says so (`Doorbell`).
//
// Reading order:
//   RingDriver            what a core sees of sockets, time and wake-ups; FileDriver in Files/: of files
//   Event                 what it is told
//   IORing/               the real one; IORing+Turn first
//   Epoll/                executes its submissions where io_uring is not available
//   TurnPacing            for how many requests a busy core waits, by Coalescing
//   SimulatedTime, Situation   what debug builds ask and tell a simulation; its ring is the module SimulatedIO
//   Doorbell              from core to core
//   Listener, RemoteAddress, PinnedThread, Affinity, Cycles   what a core needs before its first turn, and beside it
