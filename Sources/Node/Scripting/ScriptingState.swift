struct ScriptingState {}

final class SharedScripting: Sendable {}
