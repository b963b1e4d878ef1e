// Service: what makes the process a service: log lines and their file, signals, sd_notify, and what the kernel
// reports about the process. None of it is on the data path.
