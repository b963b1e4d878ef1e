// NodeProgram: from settings to running cores and back: listeners, threads, signals and the metrics port.
// It runs on the main thread, and no request passes through it.
