// Service: what makes the process a service: log lines and their file, signals, sd_notify, and what the kernel
// reports about the process; also the kinds of listeners, the TLS certificates, and what the settings need of the machine.
// Only `Statistics/` is on the data path: the counters, rates and latency histograms
// behind INFO and LATENCY. Each core owns its counters; readers add them up.
