#if DEBUG
    import Glibc

    /// Takes the place of `Cycles` and `SystemClock` on one thread, so that a simulation decides how long work takes. Only debug builds
    /// have it. A cycle is a nanosecond.
    package protocol SimulatedTime: AnyObject {
        /// Time may pass in this call.
        func readCycles() -> UInt64
        var monotonic: Instant { get }
        var wallNanos: Int64 { get }
        /// See `noteSituation`.
        func note(situation: String)
    }

    /// The simulated time of the calling thread.
    package enum ThreadTime {
        private final class Box {
            let time: any SimulatedTime
            init(_ time: any SimulatedTime) { self.time = time }
        }

        private static let key: pthread_key_t = {
            var key = pthread_key_t()
            let status = unsafe pthread_key_create(&key, nil)
            precondition(status == 0, "there is no key left for a thread's simulated time")
            return key
        }()

        /// Nil outside a simulation.
        static var current: (any SimulatedTime)? {
            // Unsafe: `use` keeps the box alive while the key points to it.
            guard let address = unsafe pthread_getspecific(key) else { return nil }
            return unsafe Unmanaged<Box>.fromOpaque(address).takeUnretainedValue().time
        }

        /// Runs `body` with a simulated time.
        package static func use<Result>(_ time: any SimulatedTime, _ body: () throws -> Result) rethrows
            -> Result
        {
            let box = Box(time)
            unsafe pthread_setspecific(key, Unmanaged.passUnretained(box).toOpaque())
            defer { withExtendedLifetime(box) { _ = pthread_setspecific(key, nil) } }
            return try body()
        }
    }
#endif
