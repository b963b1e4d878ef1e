import Glibc
public import Testing

/// `Tests/run` without arguments, for which a newcomer waits. It leaves the slowest tests and most seeds to the quick tier.
public let isTour = unsafe getenv("CORONET_TOUR") != nil

extension Trait where Self == ConditionTrait {
    /// For a test that takes more than about four seconds without optimisation.
    public static var slow: Self { .disabled(if: isTour, "a slow test, which Tests/run quick has") }
}
