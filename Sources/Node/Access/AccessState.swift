struct AccessState {}

final class SharedAccess: Sendable {}
