import Glibc
import Configuration

// Every `unsafe` in this file fills a struct or an array of ours during one system call.

/// What the kernel says of this process and its machine. Asked when somebody wants to know; any thread may ask.
package enum ProcessReport {
    /// Processor time in microseconds.
    package struct CPUTime: Sendable, Equatable {
        package var system: Int64 = 0
        package var user: Int64 = 0

        package static func + (a: CPUTime, b: CPUTime) -> CPUTime {
            CPUTime(system: a.system + b.system, user: a.user + b.user)
        }

        package init(system: Int64 = 0, user: Int64 = 0) {
            self.system = system
            self.user = user
        }

        fileprivate init(_ usage: rusage) {
            system = Int64(usage.ru_stime.tv_sec) * 1_000_000 + Int64(usage.ru_stime.tv_usec)
            user = Int64(usage.ru_utime.tv_sec) * 1_000_000 + Int64(usage.ru_utime.tv_usec)
        }
    }

    /// Of all threads since the start.
    package static var processTime: CPUTime { time(of: Int32(RUSAGE_SELF.rawValue)) }

    /// Of programs that this one started and waited for: there are none, and the kernel confirms it.
    package static var childrenTime: CPUTime { time(of: Int32(RUSAGE_CHILDREN.rawValue)) }

    /// Of the thread that asks: RUSAGE_THREAD, which the headers show to GNU programs only.
    package static var threadTime: CPUTime { time(of: 1) }

    private static func time(of who: Int32) -> CPUTime {
        var usage = rusage()
        unsafe getrusage(who, &usage)
        return CPUTime(usage)
    }

    package static var processID: Int32 { getpid() }

    /// Whether a process has that number, whoever it belongs to.
    package static func isThere(_ processID: Int32) -> Bool { kill(processID, 0) == 0 || errno != ESRCH }

    /// Bytes of memory in RAM: the second number of /proc/self/statm, in pages.
    package static var residentBytes: Int {
        var bytes = [UInt8](repeating: 0, count: 128)
        guard unsafe pread(memoryFile, &bytes, bytes.count, 0) > 0 else { return 0 }
        let digits = bytes.drop { $0 != UInt8(ascii: " ") }.dropFirst().prefix { $0 &- 48 < 10 }
        return digits.reduce(0) { 10 * $0 + Int($1 - 48) } * Int(sysconf(Int32(_SC_PAGESIZE)))
    }

    /// It stays open: some clients ask for INFO on every page view.
    private static let memoryFile = unsafe open("/proc/self/statm", O_RDONLY | O_CLOEXEC)

    /// `Linux 6.18.44 x86_64`.
    package static let system: String = {
        var name = utsname()
        guard unsafe uname(&name) == 0 else { return "Linux" }
        return [text(name.sysname), text(name.release), text(name.machine)].joined(separator: " ")
    }()

    /// A fixed array of C, up to its zero.
    private static func text<Characters>(_ characters: Characters) -> String {
        unsafe withUnsafeBytes(of: characters) {
            unsafe String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
        }
    }

    /// The path of the running program.
    package static let executable: String = {
        var path = [CChar](repeating: 0, count: 4096)
        let count = unsafe readlink("/proc/self/exe", &path, path.count)
        return String(decoding: path.prefix(max(0, count)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }()

    /// The lower of `ulimit -v` and `ulimit -d`.
    package static var mappedBytesMax: UInt64 {
        [RLIMIT_AS, RLIMIT_DATA].reduce(UInt64.max) { least, resource in
            var limit = rlimit()
            let isKnown = unsafe getrlimit(__rlimit_resource_t(resource.rawValue), &limit) == 0
            return isKnown ? min(least, UInt64(limit.rlim_cur)) : least
        }
    }

    /// Lets this process open so many files. Returns how many it may open, which is less if the system says no.
    package static func raiseDescriptorLimit(to wanted: UInt) -> UInt {
        // Opens it before clients can take all descriptors.
        _ = memoryFile
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        var limit = rlimit()
        unsafe getrlimit(resource, &limit)
        if limit.rlim_cur >= wanted { return limit.rlim_cur }
        let before = limit
        limit.rlim_cur = wanted
        limit.rlim_max = max(limit.rlim_max, wanted)
        if unsafe setrlimit(resource, &limit) == 0 { return wanted }
        // The hard limit stands: take what it leaves.
        limit = before
        limit.rlim_cur = limit.rlim_max
        unsafe setrlimit(resource, &limit)
        return limit.rlim_max
    }

    /// Descriptors that a node needs besides those of its clients: rings, listeners, logs, files.
    package static func descriptorsReserved(coreCount: Int) -> UInt { 64 + UInt(coreCount) * 8 }

    /// Works in another folder from now on; the store then has its whole path, which means the same at the next start. Nil, or
    /// the operating system's words.
    package static func enterFolder(_ path: String, of store: inout SettingsStore) -> String? {
        guard unsafe chdir(path) == 0 else { return ConfigFiles.Refusal.last().text }
        store.assume("dir", workingFolder())
        return nil
    }
}
