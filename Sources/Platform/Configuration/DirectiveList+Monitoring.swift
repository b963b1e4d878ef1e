extension Directive {
    static let monitoringDirectives: [Directive] = [
        .init(
            "metrics-port", .port, "0", .atStart, .honoured, .monitoring,
            "HTTP port for Prometheus metrics, health checks and the status page; 0: off")
    ]
}
