import CShims
import Configuration
import Glibc

/// The line to the service manager that started us, if one did: a datagram socket to the Unix address in
/// `NOTIFY_SOCKET` (sd_notify(3) describes the protocol). Main thread only.
package struct ServiceManager: Sendable {
    /// Where it listens: a path, or a name after `@` that no folder holds (Linux's abstract addresses).
    package let address: String
    /// How long it waits for a sign of life; nil: it does not wait for any.
    package let watchdogMicros: UInt64?
    private let descriptor: Int32

    /// Nil when nobody wants to be told, or the address is of a kind that we do not know.
    ///
    /// - Parameter variable: reads an environment variable.
    package init?(variable: (String) -> String? = ServiceManager.environment) {
        guard let address = Self.address(variable) else { return nil }
        self.address = address
        // The watchdog's time may have been meant for another process, from which we inherited it.
        let isForUs = variable("WATCHDOG_PID").map { Int32($0) == getpid() } ?? true
        let micros = variable("WATCHDOG_USEC").flatMap { UInt64($0) } ?? 0
        watchdogMicros = isForUs && micros > 0 ? micros : nil
        descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return nil }
    }

    /// Whether a service manager has started this process. May be read on any thread.
    package static let isPresent = address(environment) != nil

    private static func address(_ variable: (String) -> String?) -> String? {
        guard let address = variable("NOTIFY_SOCKET"), let first = address.first,
            first == "/" || first == "@", address.utf8.count > 1,
            address.utf8.count <= coronet_unix_path_limit()
        else { return nil }
        return address
    }

    /// Sends lines of `NAME=value`. Nil, or the operating system's words. Never waits: who reads nothing is told no more.
    /// - Parameter passed: a descriptor to send with the lines.
    package func tell(_ lines: [String], passing passed: Int32? = nil) -> String? {
        guard !lines.isEmpty else { return nil }
        // In an abstract address a zero stands where the name shows an at sign.
        let name =
            address.utf8.first == UInt8(ascii: "@") ? [0] + address.utf8.dropFirst() : Array(address.utf8)
        let bytes = Array(lines.joined(separator: "\n").utf8)
        while true {
            // Safe: both arrays are read during the call, up to the counts given.
            let sent = unsafe coronet_send_to_unix(
                descriptor, name, name.count, bytes, bytes.count, passed ?? -1)
            if sent >= 0 { return nil }
            if errno != EINTR { return ConfigFiles.Refusal.last().text }
        }
    }

    package func close() { _ = Glibc.close(descriptor) }

    /// The descriptors that the service manager has passed to this process, with their names (sd_listen_fds(3)).
    package static func passedDescriptors(variable: (String) -> String? = environment) -> [(
        descriptor: Int32, name: String
    )] {
        guard variable("LISTEN_PID").flatMap({ Int32($0) }) == getpid(),
            let count = variable("LISTEN_FDS").flatMap({ UInt16($0) })
        else { return [] }
        let names = (variable("LISTEN_FDNAMES") ?? "").split(separator: ":", omittingEmptySubsequences: false)
        return (0..<Int(count)).map { (Int32(3 + $0), $0 < names.count ? String(names[$0]) : "") }
    }

    /// A variable of this process's environment; nil when it is unset or empty.
    package static func environment(_ name: String) -> String? {
        // Safe: the text is copied before anybody could change the environment; nobody here does.
        guard let text = unsafe getenv(name) else { return nil }
        let value = unsafe String(cString: text)
        return value.isEmpty ? nil : value
    }
}
