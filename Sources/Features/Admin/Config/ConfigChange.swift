import Configuration
import Logging
import Reactor
import Service
import Wire

/// One CONFIG SET: what it changes, whatever others change at the same time. Made and committed under the lock of the settings.
package struct ConfigChange: Sendable {
    package typealias Failure = ConfigCommand.SetError

    /// Names and values, in turn.
    package let words: [String]
    package private(set) var after: SettingsStore
    private let before: SettingsStore
    private let old: Settings
    private let new: Settings

    package static let aofFailure = Failure("appendonly", "Unable to turn on AOF. Check server logs.")

    package var beginsAOF: Bool { new.log.isOn && !old.log.isOn }
    package var endsAOF: Bool { old.log.isOn && !new.log.isOn }
    private var names: [String] { stride(from: 0, to: words.count, by: 2).map { words[$0] } }

    /// Checks the request against `store`, and changes nothing.
    package init(
        _ arguments: Arguments, to store: SettingsStore, mayChangeGuarded: Bool, isLoading: Bool
    ) throws(Failure) {
        var words: [String] = []
        for index in 2..<arguments.count {
            // Settings are text, so other bytes would not come back as they were given.
            guard let word = String(validating: arguments[index].copied(), as: UTF8.self) else {
                throw Failure(words.last ?? "", "argument must be valid UTF-8")
            }
            words.append(word)
        }
        let after = try ConfigCommand.set(
            words, in: store, mayChangeGuarded: mayChangeGuarded, isLoading: isLoading)
        (self.words, before, self.after) = (words, store, after)
        (old, new) = (Settings(store), Settings(after))
    }

    /// Changes what belongs to the process (descriptor limit, working directory, keepalive), and then `store`.
    package mutating func commit(to store: inout SettingsStore, coreCount: Int, listeners: [Int32])
        throws(Failure)
    {
        if new.maxClients > old.maxClients {
            let reserved = ProcessReport.descriptorsReserved(coreCount: coreCount)
            let granted = ProcessReport.raiseDescriptorLimit(
                to: new.descriptorsNeeded(coreCount: coreCount) + new.reserveDescriptors(coreCount: coreCount)
            )
            guard granted >= UInt(new.maxClients) + reserved else {
                throw Failure(
                    "maxclients",
                    "The operating system is not able to handle the specified number of clients, try with "
                        + "\(granted > reserved ? granted - reserved : 0)")
            }
        }
        if new.folder != old.folder, old.log.isOn, new.log.isOn {
            // The next start would look for the AOF in the new directory.
            throw Failure("dir", "The append-only file stays in its folder: switch appendonly off first")
        }
        if new.folder != old.folder, let problem = ProcessReport.enterFolder(new.folder, of: &after) {
            throw Failure("dir", problem)
        }
        if new.tcpKeepaliveSeconds != old.tcpKeepaliveSeconds {
            for listener in listeners { Listener.keepAlive(listener, seconds: new.tcpKeepaliveSeconds) }
        }
        store = after
    }

    /// Sets the directives of this change back; what others have set since stays. Returns whether that switches the AOF off.
    package func undo(in store: inout SettingsStore, logger: Logger) -> Bool {
        let tried = Settings(store)
        store.restore(names, from: before)
        let wanted = Settings(store)
        if tried.folder != wanted.folder, let problem = ProcessReport.enterFolder(wanted.folder, of: &store) {
            logger.error("no way back to the folder before: \(problem)")
        }
        return tried.log.isOn && !wanted.log.isOn
    }

    /// Tells the operator what has changed, and what that means.
    package func log(to logger: Logger, usedBytes: Int) {
        let names = names.map { $0.lowercased() }
        logger.notice("CONFIG SET changed \(names.joined(separator: ", "))")
        let known = Set(before.notes() + before.warnings())
        for warning in after.warnings() where !known.contains(warning) { logger.warning("\(warning)") }
        for note in after.notes() where !known.contains(note) { logger.notice("\(note)") }
        let limit = Int(clamping: new.maxMemoryBytes)
        if names.contains("maxmemory"), limit > 0, usedBytes > limit {
            logger.warning(
                "maxmemory is \(limit) bytes now, and \(usedBytes) are in use: keys will be evicted or writes refused, depending on maxmemory-policy"
            )
        }
    }
}

extension Administration {
    /// CONFIG GET pattern [pattern ...]
    package mutating func configGet(_ arguments: Arguments, reply: inout ReplyWriter) {
        let found = ConfigCommand.get(arguments.texts(from: 2), from: currentSettings().store)
        reply.map(found.count)
        for (name, value) in found {
            reply.bulk(name)
            reply.bulk(value)
        }
    }
}
