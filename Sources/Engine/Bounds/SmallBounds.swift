#if DEBUG
    import Glibc

    /// The bounds of one simulated run. They hold on the thread that runs it. Only debug builds have them.
    package final class SmallBounds {
        /// Gets a bound's name, such as `HopBatch.requestsMax`, and its least and its real value. Returns the value for the run.
        package typealias Choice = (String, ClosedRange<Int>) -> Int

        private struct Place: Hashable {
            let (file, member): (Int, Int)
            let real: Int
        }

        private let choose: Choice
        private var values: [Place: Int] = [:]

        package init(choose: @escaping Choice) { self.choose = choose }

        /// Runs `body` with these bounds. What it makes must not be used afterwards.
        package func use<Result>(_ body: () throws -> Result) rethrows -> Result {
            unsafe pthread_setspecific(Self.key, Unmanaged.passUnretained(self).toOpaque())
            defer { withExtendedLifetime(self) { _ = pthread_setspecific(Self.key, nil) } }
            return try body()
        }

        private static let key: pthread_key_t = {
            var key = pthread_key_t()
            let status = unsafe pthread_key_create(&key, nil)
            precondition(status == 0, "there is no key left for a thread's bounds")
            return key
        }()

        /// Nil outside `use`.
        static var current: SmallBounds? {
            // Unsafe: `use` keeps the object alive while the key points to it.
            guard let address = unsafe pthread_getspecific(key) else { return nil }
            return unsafe Unmanaged<SmallBounds>.fromOpaque(address).takeUnretainedValue()
        }

        func value(_ real: Int, atLeast least: Int, file: StaticString, member: StaticString) -> Int {
            // The addresses of the names are much quicker to look up than the names.
            let place = unsafe Place(
                file: Int(bitPattern: file.utf8Start), member: Int(bitPattern: member.utf8Start), real: real)
            if let value = values[place] { return value }
            let type = "\(file)".drop { $0 != "/" }.dropFirst().prefix { $0 != "." }
            let value = choose("\(type).\("\(member)".prefix { $0 != "(" })", least...real)
            values[place] = value
            return value
        }
    }
#endif
