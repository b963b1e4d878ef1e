// SimulatedIO: what `Reactor` offers, without a kernel: clock, network, disk and wake-ups from a seed.
//
// Only tests and benchmarks use it, so it is no part of the program. All of a world runs on one thread.
//
// Reading order:
//   SimulatedWorld   the cores of one machine, and the network between them and their peers
//   SimulatedRing    a core's `RingDriver`
//   SimulatedDisk    files, with the faults of real file systems
