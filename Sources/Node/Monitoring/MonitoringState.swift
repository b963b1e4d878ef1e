struct MonitoringState {}

final class SharedMonitoring: Sendable {}
