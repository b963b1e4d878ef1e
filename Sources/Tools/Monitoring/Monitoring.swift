// The metrics port of a node or proxy: /metrics, /healthz, /readyz and the page at /. `HTTPServer` runs on an unpinned
// thread of its own and asks a `MetricsSource` for a `Snapshot`. Metrics are INFO fields, chosen in `MetricList`.
