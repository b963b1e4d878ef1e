struct CachingState {}

final class SharedCaching: Sendable {}
