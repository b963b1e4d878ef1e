struct TLSState {}

final class SharedTLS: Sendable {}
