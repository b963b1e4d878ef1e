// Statistics: the counters, rates and latency histograms behind INFO and LATENCY, and how reports print numbers.
// Each core owns its counters; readers add them up.
