import Wire

/// How far a client's next command, which is for all primaries, has come with its check of the map.
enum MapCheck {
    case passed
    /// With this error.
    case failed([UInt8])
}

// No redirect tells a command for all primaries that there is one more. So each known primary is first asked for the cluster's epoch,
// which grows when a node gets slots, and the command waits until the map has that epoch.
extension Router {
    /// Nil if the client's command may go to the primaries of the map now. Otherwise what `route` returns.
    func checkMap(for client: Client) -> Bool? {
        switch client.mapCheck.take() {
        case .passed: return nil
        case .failed(let error):
            answer(client, bytes: error.span.raw)
            return true
        case nil: guard client.pending.isEmpty else { return false }
        }
        let parts = partsForShards(["CLUSTER", "INFO"].map { Array($0.utf8) }, of: client)
        for part in parts {
            (part.state.checksEpoch, part.state.usesOwnLogin, part.state.isTracked) = (true, true, false)
        }
        // A proxy that has its topology from etcd may lack the permission.
        let merge = ReplyMerge.custom { replies, _ in
            client.mapCheck =
                replies.first { $0.starts(with: "-CLUSTERDOWN".utf8) }.map { .failed($0) } ?? .passed
            return true
        }
        start(parts, merge, Access(key: nil, isWrite: false), of: client)
        return false
    }

    /// Whether a reply to CLUSTER INFO has a later epoch than the map.
    func isNewerThanMap(_ reply: RawSpan) -> Bool {
        let name = "cluster_current_epoch:"
        let line = reply.text.split(whereSeparator: \.isNewline).first { $0.hasPrefix(name) }
        return line.flatMap { UInt64($0.dropFirst(name.count)) } ?? 0 > map.topology.epoch
    }
}
