import Backup
import Glibc
import Reactor
import Service
import Wire

/// `coronet cluster backup`: downloads a snapshot of each shard, one after the other.
///
/// A file counts only if its shard had the same primary, slots and config epoch after the download as when the backup began. So each
/// holds all keys of its slots, and together they cover every slot. Otherwise the backup starts again.
package final class ClusterBackup {
    private struct Changed: Error { let reason: String }

    private static let attempts = 3

    private let client: AdminClient
    private let timeoutSeconds: Int
    private let say: (String) -> Void
    private let progress: (String, Bool) -> Void
    /// The nodes that may be asked for the members.
    private var known: [NodeAddress]

    /// - Parameters:
    ///   - timeoutSeconds: for each wait, and for silence during a download.
    ///   - progress: receives a line often during a download, and whether it is the last.
    package init(
        of member: NodeAddress, client: AdminClient, timeoutSeconds: Int, say: @escaping (String) -> Void,
        progress: @escaping (String, Bool) -> Void
    ) {
        (self.client, self.timeoutSeconds, known) = (client, timeoutSeconds, [member])
        (self.say, self.progress) = (say, progress)
    }

    package func write(to path: String) throws {
        // A wrong address or password is reported at once, and leaves no directory.
        client.expect(try client.state(of: known[0]).view, seed: known[0])
        // The files hold all the data.
        umask(0o077)
        let directory = try BackupDirectory(creating: path)
        for attempt in 1...Self.attempts {
            do {
                return try copy(try waitForShards(), to: directory)
            } catch {
                do { try directory.removeUnfinished() } catch { say("Warning: \(error).") }
                guard let change = error as? Changed else { throw error }
                guard attempt < Self.attempts else {
                    throw AdminError(
                        "the cluster changed during each of \(attempt) attempts: \(change.reason)")
                }
                say("Starting again, because \(change.reason).")
            }
        }
    }

    private func waitForShards() throws -> [ShardState] {
        var shards: [ShardState] = []
        var hasWaited = false
        try client.persist(for: "the cluster to settle", seconds: timeoutSeconds) {
            do {
                let survey = try ClusterSurvey(asking: known[0], client: client)
                known = survey.nodes.map(\.address)
                shards = try ShardState.all(in: survey)
                return nil
            } catch {
                if !hasWaited { say("Waiting for the cluster to settle: \(error).") }
                hasWaited = true
                known.append(known.removeFirst())
                throw error
            }
        }
        return shards
    }

    private func copy(_ shards: [ShardState], to directory: BackupDirectory) throws {
        var manifest = BackupManifest(createdSeconds: SystemClock.wallNanos / 1_000_000_000)
        for (index, shard) in shards.enumerated() {
            let file = try copy(shard, number: index + 1, of: shards.count, to: directory)
            if let reason = shard.change(client: client) { throw Changed(reason: reason) }
            manifest.shards.append(file)
        }
        try directory.finish(manifest)
        let size = FixedText.size(manifest.shards.reduce(0) { $0 + $1.bytes })
        say("Backup complete: \(counted(shards.count, "shard")), \(size) in \(directory.path).")
    }

    /// From the first replica that delivers it, or else from the primary.
    private func copy(_ shard: ShardState, number: Int, of count: Int, to directory: BackupDirectory) throws
        -> BackupManifest.Shard
    {
        var sources = shard.replicas.filter(\.state.isLinkUp) + [shard.primary]
        while true {
            let source = sources.removeFirst()
            let role = sources.isEmpty ? "primary" : "replica"
            let title = "[\(number)/\(count)] \(role) \(source.address)"
            do {
                let download = try directory.download(shard: number)
                try receive(download, from: source, of: shard) { isLast in
                    progress("\(title): \(FixedText.size(download.receivedBytes))", isLast)
                }
                return try download.finish(source: "\(source.address)", slots: shard.slots)
            } catch let error as BackupError {
                throw error
            } catch {
                if let reason = shard.change(client: client) { throw Changed(reason: reason) }
                let text = error is AdminError ? "\(error)" : "\(source.address): \(error)"
                if sources.isEmpty { throw AdminError(text) }
                say("Trying another node of the shard: \(text).")
            }
        }
    }

    private func receive(
        _ download: SnapshotDownload, from source: Candidate, of shard: ShardState, show: (Bool) -> Void
    ) throws {
        let isReplica = source.id != shard.primary.id
        if isReplica {
            try client.catchUp(source.address, with: shard.primary.address, seconds: timeoutSeconds)
        }
        let stream = try client.stream(to: source.address, silenceSeconds: timeoutSeconds)
        for option in [["capa", "eof"], ["rdb-only", "1"]] { try stream.run(["REPLCONF"] + option) }
        try stream.send(Array("*1\r\n$4\r\nSYNC\r\n".utf8))
        defer { show(true) }
        while !download.isComplete {
            try stream.fill()
            try download.take(from: &stream.connection.input)
            show(false)
        }
        guard isReplica else { return }
        let state = try client.state(of: source.address)
        guard state.runID == source.state.runID, state.view.myself.primaryID == shard.primary.id else {
            throw AdminError("\(source.address) has restarted or follows another primary")
        }
    }
}
