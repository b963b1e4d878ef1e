/// Decides from how well a key group's values compress when to train a dictionary for it. Pure; one for each group and core.
///
/// It judges a window of values at a time. Each training that brings nothing better doubles the window, so values that no dictionary
/// helps cost ever fewer attempts.
struct DriftWatch {
    enum Wish: Equatable {
        /// From the values that the shard holds.
        case first
        /// From those that are compressed next.
        case replacement
    }

    private static var windowBytes: Int { 1 << 20 }
    private static var failuresMax: Int { 8 }
    /// Data can change and still compress as badly as before, so it is looked at again after so many bytes.
    private static var reviewBytes: Int { 256 << 20 }

    private let firstWindowBytes: Int
    private var isSettled = false
    private var hasDictionary = false
    /// Compressed bytes for each plain one, and the same of the last window.
    private var expected = 1.0
    private var measured = 1.0
    private var window = (plain: 0, packed: 0)
    private var bytesSinceTraining = 0
    private var failures = 0

    init(coreCount: Int) { firstWindowBytes = max(96 << 10, (256 << 10) / coreCount) }

    /// The group has another dictionary, or with nil none any more.
    mutating func adopt(_ dictionary: (ratio: Double, isProvisional: Bool)?) {
        hasDictionary = dictionary != nil
        isSettled = dictionary?.isProvisional == false
        expected = dictionary?.ratio ?? 1
        (window, bytesSinceTraining, failures) = ((0, 0), 0, 0)
    }

    /// A training has brought nothing better, so the values are as good as they get.
    mutating func noteFailure() {
        (expected, bytesSinceTraining) = (measured, 0)
        failures = min(failures + 1, Self.failuresMax)
    }

    mutating func note(plain: Int, packed: Int) -> Wish? {
        window = (window.plain + plain, window.packed + packed)
        bytesSinceTraining += plain
        guard window.plain >= (hasDictionary ? Self.windowBytes : firstWindowBytes) << failures else {
            return nil
        }
        measured = Double(window.packed) / Double(window.plain)
        window = (0, 0)
        guard isSettled else { return .first }
        let hasDrifted = abs(measured - expected) > 0.15 * expected
        return hasDrifted || bytesSinceTraining >= Self.reviewBytes ? .replacement : nil
    }
}
