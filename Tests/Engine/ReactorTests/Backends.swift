import Testing

@testable import Reactor

extension IOBackend {
    @TaskLocal static var underTest: IOBackend = .auto

    /// Why io_uring is not available here; nil if it is.
    static let ioUringFailure: RingError? = {
        do throws(RingError) {
            _ = try IORing(.small)
            return nil
        } catch {
            return error
        }
    }()
}

/// Runs each test of a suite once for every available backend, as `IOBackend.underTest`.
struct EachBackend: SuiteTrait, TestTrait, TestScoping {
    var isRecursive: Bool { true }

    func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        var backends: [IOBackend] = IOBackend.ioUringFailure == nil ? [.ioUring] : []
        if !test.traits.contains(where: { $0 is IOUringOnly }) { backends.append(.epoll) }
        for backend in backends {
            try await IOBackend.$underTest.withValue(backend) { try await function() }
        }
    }
}

/// For tests of what only io_uring has. Skips them, with the reason, where it is not available.
struct IOUringOnly: SuiteTrait, TestTrait {
    var isRecursive: Bool { true }

    func prepare(for test: Test) async throws {
        guard let failure = IOBackend.ioUringFailure else { return }
        try await ConditionTrait.disabled("needs io_uring: \(failure.cause)").prepare(for: test)
    }
}
