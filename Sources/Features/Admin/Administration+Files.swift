import Access
import CommandSpecs
import Configuration
import Hooks
import Logging
import Service

/// A command that reads or writes a file. It runs on the file thread, and only its client waits.
package enum FileCommand: Equatable, Sendable {
    case loadUsers(path: String)
    case saveUsers(path: String)
    case rewriteConfiguration

    var subcommand: SubcommandID {
        switch self {
        case .loadUsers: .aclLoad
        case .saveUsers: .aclSave
        case .rewriteConfiguration: .configRewrite
        }
    }
}

extension Administration {
    /// A command stays queued when its client leaves, so `maxclients` is no bound.
    private static var fileCommandsMax: Int { 1024 }

    /// Starts the command. Its reply comes as an action.
    package mutating func begin(_ command: FileCommand, for pending: PendingReply, logger: Logger) {
        guard shared.fileThread.point.operationCount < Self.fileCommandsMax else {
            return finish(
                command, pending, error: "ERR \(Self.fileCommandsMax) commands already wait for the disk")
        }
        let (shared, hasFiles) = (shared, ringFeatures != nil)
        actions.append(
            .runBlocking(on: shared.fileThread) {
                let error = shared.run(command, logger: logger)
                // So that INFO health shows the effect as soon as the client has its reply.
                if hasFiles, error == nil { shared.probeFiles() }
                return .fileDone(command, pending, error: error)
            })
    }

    mutating func finish(_ command: FileCommand, _ pending: PendingReply, error: String?) {
        if let error {
            actions.request(.countFailure(StatIndex(command.subcommand), code: "ERR"))
            return actions.reply(to: pending) { $0.error(error) }
        }
        guard case .loadUsers = command else { return actions.reply(to: pending) { $0.ok() } }
        userLoads.append((pending, coreCount))
        actions.request(.adoptUsers(asker: pending.client))
        actions.append(.broadcast(.adoptUsers(pending, origin: core)))
    }

    /// ACL LOAD replies when every core has the new users.
    mutating func countAdoption(for pending: PendingReply) {
        guard let index = userLoads.firstIndex(where: { $0.reply == pending }) else { return }
        userLoads[index].coresLeft -= 1
        guard userLoads[index].coresLeft == 0 else { return }
        userLoads.remove(at: index)
        actions.reply(to: pending) { $0.ok() }
    }
}

extension SharedAdministration {
    /// On the file thread. Returns the error reply if the command failed.
    ///
    /// The settings are read and changed here rather than on the client's core, so that the last write of a file has the latest
    /// values, and a save that follows a load writes what was loaded. The lock is never held while a file is open.
    fileprivate func run(_ command: FileCommand, logger: Logger) -> String? {
        if let error = fileThread.point.failure() { return "ERR the file cannot be used: \(error)" }
        let store = settings.withLock { $0 }
        switch command {
        case .loadUsers(let path):
            do throws(ConfigError) {
                let loaded = try store.readACLFile(path, files: files)
                settings.withLock { $0.users.replaceAll(with: loaded) }
            } catch {
                return "ERR \(error). The users have not been changed."
            }
            logger.notice("ACL LOAD read \(path)")
        case .saveUsers(let path):
            if case .failure(let refusal) = files.replace(path, ACLFile.contents(of: store.users)) {
                logger.warning("ACL SAVE could not write \(path): \(refusal.text)")
                return "ERR There was an error trying to save the ACLs: \(refusal.text)"
            }
        case .rewriteConfiguration:
            do throws(ConfigCommand.SetError) {
                try ConfigCommand.rewrite(store, files: files)
            } catch {
                return error.text
            }
            logger.notice("CONFIG REWRITE wrote the configuration file")
        }
        return nil
    }
}
