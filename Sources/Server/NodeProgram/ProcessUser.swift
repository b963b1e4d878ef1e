import Glibc
import Reactor

/// The user that the process runs as.
enum ProcessUser {
    /// Gives up root's rights for good, on all threads. A process that is not root's stays as it is. Returns why it cannot.
    static func become(_ name: String) -> String? {
        guard getuid() == 0 || geteuid() == 0 else { return nil }
        // Unsafe: the entry is the C library's, and is copied before any other lookup.
        guard let entry = unsafe getpwnam(name) else { return "there is no such user" }
        let (user, group) = unsafe (entry.pointee.pw_uid, entry.pointee.pw_gid)
        guard setgroups(0, nil) == 0, setgid(group) == 0, setuid(user) == 0 else {
            return errorName(errno)
        }
        return nil
    }
}
