// Metrics, health checks and the live views.
// HTTP is served on a thread of its own.
