import Commands
import Configuration
import Hooks
import Logging
import Reactor
import Service
import Wire

extension CoreState {
    /// CONFIG GET pattern [pattern ...]
    mutating func configGet(_ slot: Int, _ call: borrowing Call) {
        var patterns: [String] = []
        for index in 2..<call.arguments.count { patterns.append(call.arguments[index].text) }
        let found = ConfigCommand.get(patterns, from: node.configuration.withLock { $0 })
        connections[slot].reply.map(found.count)
        for (name, value) in found {
            connections[slot].reply.bulk(name)
            connections[slot].reply.bulk(value)
        }
    }

    /// CONFIG SET directive value [directive value ...]: all or none, on every core before the client hears of it.
    mutating func configSet(_ slot: Int, _ call: borrowing Call) -> Progress {
        do throws(ConfigCommand.SetError) {
            let words = try Self.words(of: call)
            let change = try change(
                words, mayChangeGuarded: isAdmitted(slot, by: tuning.admitsToProtectedConfigs))
            return applySettings(slot, words, change)
        } catch {
            connections[slot].reply.error(error.text)
            return .goOn
        }
    }

    /// What stands after CONFIG SET. Settings are text: bytes that are none would come back as others.
    private static func words(of call: borrowing Call) throws(ConfigCommand.SetError) -> [String] {
        var words: [String] = []
        for index in 2..<call.arguments.count {
            guard let word = String(validating: call.arguments[index].copied(), as: UTF8.self) else {
                throw ConfigCommand.SetError(words.last ?? "", "argument must be valid UTF-8")
            }
            words.append(word)
        }
        return words
    }

    /// What one CONFIG SET has changed, whatever others change at the same time.
    private struct SettingsChange {
        let before: SettingsStore
        let beginsLog: Bool
        let endsLog: Bool
        let notes: [String]
    }

    /// Changes the store, and what belongs to the process.
    private func change(
        _ words: [String], mayChangeGuarded: Bool
    ) throws(ConfigCommand.SetError) -> SettingsChange {
        let reserved = ProcessReport.descriptorsReserved(coreCount: coreCount)
        let isLoading = conditions.contains(.loading)
        return try node.configuration.withLock {
            store throws(ConfigCommand.SetError) -> SettingsChange in
            var changed = try ConfigCommand.set(
                words, in: store, mayChangeGuarded: mayChangeGuarded, isLoading: isLoading)
            let (old, new) = (Settings(store), Settings(changed))
            let certificates = try TLSContexts.reloaded(by: words, from: changed)
            if new.maxClients > old.maxClients {
                let granted = ProcessReport.raiseDescriptorLimit(to: UInt(new.maxClients) + reserved)
                guard granted >= UInt(new.maxClients) + reserved else {
                    throw ConfigCommand.SetError(
                        "maxclients",
                        "The operating system is not able to handle the specified number of clients, try with "
                            + "\(granted > reserved ? granted - reserved : 0)")
                }
            }
            if new.folder != old.folder, old.log.isOn, new.log.isOn {
                // The next start would look for it in the new one.
                throw ConfigCommand.SetError(
                    "dir", "The append-only file stays in its folder: switch appendonly off first")
            }
            if new.folder != old.folder, let problem = ProcessReport.enterFolder(new.folder, of: &changed) {
                throw ConfigCommand.SetError("dir", problem)
            }
            if new.tcpKeepaliveSeconds != old.tcpKeepaliveSeconds {
                for listener in node.listeners {
                    Listener.keepAlive(listener, seconds: new.tcpKeepaliveSeconds)
                }
            }
            if let certificates { node.tls.install(certificates) }
            let known = Set(store.notes())
            defer { store = changed }
            noteLogSwitch(from: old, to: new)
            return SettingsChange(
                before: store, beginsLog: new.log.isOn && !old.log.isOn,
                endsLog: old.log.isOn && !new.log.isOn,
                notes: changed.notes().filter { !known.contains($0) })
        }
    }

    /// While nobody else changes the settings.
    private func noteLogSwitch(from old: Settings, to new: Settings) {
        if old.log.isOn, !new.log.isOn { node.logFigures.timesSwitchedOff.add(1, ordering: .relaxed) }
    }

    /// For the operator: what has been changed, and what that means.
    private func note(_ words: [String], _ change: SettingsChange) {
        let names = stride(from: 0, to: words.count, by: 2).map { words[$0].lowercased() }
        logger.notice("CONFIG SET changed \(names.joined(separator: ", "))")
        for note in change.notes { logger.notice("\(note)") }
        let (used, limit) = (node.usedBytes, Int(clamping: node.settings.maxMemoryBytes))
        if names.contains("maxmemory"), limit > 0, used > limit {
            logger.warning(
                "maxmemory is \(limit) bytes now, and \(used) are in use: keys will be evicted or writes refused, depending on maxmemory-policy"
            )
        }
    }

    /// Every core takes the settings in force, as they are when it does: however two changes overtake each other on
    /// their way, all cores end with the same.
    private mutating func applySettings(_ slot: Int, _ words: [String], _ change: SettingsChange) -> Progress
    {
        let settings = node.settings
        node.sink.level = settings.logLevel
        if change.endsLog { return applySettingsAsOneStep(slot, words, change) }
        return askAllCores(slot: slot) { state -> Bool in
            state.take(CoreTuning(state.node.settings))
            guard change.beginsLog else { return true }
            do throws(DiskError) {
                try state.beginLog()
                return true
            } catch {
                return false
            }
        } finish: { state, haveBegun, reply in
            if haveBegun.allSatisfy({ $0 }) {
                state.note(words, change)
                return reply.ok()
            }
            state.restore(words, from: change.before)
            reply.error(
                ConfigCommand.SetError("appendonly", "Unable to turn on AOF. Check server logs.").text)
        }
    }

    /// The AOF ends after the writes that are under way.
    private mutating func applySettingsAsOneStep(
        _ slot: Int, _ words: [String], _ change: SettingsChange
    ) -> Progress {
        performAsOneStep(slot: slot) {
            $0.take(CoreTuning($0.node.settings))
        } finish: { state, reply in
            state.note(words, change)
            reply.ok()
        }
    }

    /// What was set does not work: it is as it was. What others have set meanwhile stays.
    private mutating func restore(_ words: [String], from before: SettingsStore) {
        let problem = node.configuration.withLock { store in
            let tried = Settings(store)
            store.restore(stride(from: 0, to: words.count, by: 2).map { words[$0] }, from: before)
            let wanted = Settings(store)
            noteLogSwitch(from: tried, to: wanted)
            return tried.folder == wanted.folder ? nil : ProcessReport.enterFolder(wanted.folder, of: &store)
        }
        if TLSContexts.directive(among: words) != nil { node.reloadCertificates() }
        if let problem {
            node.sink.logger(core: id.index).error("no way back to the folder before: \(problem)")
        }
        tellAllCores { $0.take(CoreTuning($0.node.settings)) }
    }

    /// The core works with new settings from now on.
    mutating func take(_ configured: CoreTuning) {
        let old = tuning
        let new = tunedForRole(configured)
        tuning = new
        updateReplicationConditions()
        tuneLog()
        // Not a setting: DEBUG changed it.
        tuning.expiresActively = old.expiresActively
        // No key has to go for buffers that nobody needs.
        bufferPool.limit(to: new.pooledBytesMax)
        countClientBytes()
        for socket in blocking.waiters.keys where isCurrent(socket) { updateAccount(Int(socket.slot)) }
        shard.setEvictionRules(new.eviction)
        shard.sharesNumbers = new.sharesNumbers
        shard.packingLimits = new.values.packing
        shard.eventClasses = new.keyEvents
        tuneCaching()
        applyMemorySettings()
        cluster.bus?.configure(from: node)
        updateConditions()
        diagnostics.slowLog.trim(to: new.slowLogEntriesMax)
        applyUsers(after: old.access.users)
    }

    /// CONFIG REWRITE
    mutating func configRewrite(_ slot: Int) {
        do throws(ConfigCommand.SetError) {
            try ConfigCommand.rewrite(node.configuration.withLock { $0 })
            node.sink.logger(core: id.index).notice("CONFIG REWRITE wrote the configuration file")
            connections[slot].reply.ok()
        } catch {
            connections[slot].reply.error(error.text)
        }
    }

    /// Whether a guarded command serves this client.
    func isAdmitted(_ slot: Int, by admission: Settings.Admission) -> Bool {
        switch admission {
        case .no: false
        case .yes: true
        case .local:
            connections[slot].flags.contains(.unixSocket)
                || SocketAddress.isLoopback(peerOf: connections[slot].descriptor)
        }
    }
}
