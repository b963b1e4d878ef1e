import Reactor
import Wire

/// `coronet region promote`: makes a passive region the active one.
package struct RegionPromotion {
    private let seed: NodeAddress
    private let client: AdminClient
    private let timeoutSeconds: Int
    private let say: (String) -> Void

    package init(
        of seed: NodeAddress, client: AdminClient, timeoutSeconds: Int, say: @escaping (String) -> Void
    ) {
        (self.seed, self.client, self.timeoutSeconds, self.say) = (seed, client, timeoutSeconds, say)
    }

    package func run(force: Bool) throws {
        let new = try RegionView(around: seed, client: client)
        if let member = new.missing.first(where: \.servesSlots), !force {
            throw AdminError("\(member.reason); wait for its failover, or use --force")
        }
        if new.active == new.name {
            // An interrupted run may have left nodes out.
            try activate(new.name, epoch: new.epoch, on: new.nodes)
            return say("Region \(new.name) is already active.")
        }
        var epoch = new.epoch + 1
        if force {
            say(lastKnownLag(new))
        } else if !new.merges {
            epoch = try handOver(to: new)
        }
        try activate(new.name, epoch: epoch, on: new.nodes)
        for member in new.missing {
            say("Warning: \(member.reason); run this command again when it is back.")
        }
        say("Region \(new.name) is active (epoch \(epoch)).")
    }

    /// Pauses the active region's writes, waits until the new one has them all, and makes it passive. Returns the new epoch.
    private func handOver(to new: RegionView) throws -> Int {
        let old = try activeRegion(besides: new)
        let primaries = old.nodes.filter(\.isPrimary)
        say("Waiting for \(new.name) to catch up with \(old.name)...")
        try waitForLinks(of: primaries, to: new.name, drained: false)
        say("Pausing writes in \(old.name)...")
        // The pause outlasts the wait, and ends by itself if this process dies.
        let pauseMillis = 1000 * timeoutSeconds + 30_000
        let deadline = SystemClock.monotonic.advanced(byMillis: UInt64(pauseMillis))
        defer {
            for node in primaries {
                do { try client.run(["CLIENT", "UNPAUSE"], on: node.address) } catch {
                    say("Warning: \(error)")
                }
            }
        }
        for node in primaries {
            try client.run(["CLIENT", "PAUSE", "\(pauseMillis)", "WRITE"], on: node.address)
        }
        try waitForInvalidations(on: primaries)
        try waitForLinks(of: primaries, to: new.name, drained: true)
        let now = try RegionView(around: old.nodes[0].address, client: client)
        guard now.primaryIDs == old.primaryIDs,
            SystemClock.monotonic < deadline
        else {
            throw AdminError(
                "a failover or a delay in \(old.name) has interrupted the switch; nothing was changed, so try again"
            )
        }
        let epoch = max(new.epoch, now.epoch) + 1
        try activate(new.name, epoch: epoch, on: now.nodes)
        say("Region \(old.name) is passive, and \(new.name) has all its writes.")
        return epoch
    }

    private func activeRegion(besides new: RegionView) throws -> RegionView {
        let hint = "if the active region is lost, use --force"
        let links = new.nodes.map { $0.link(to: new.active) }
        guard let address = (links.first { $0["up"] == "1" } ?? links[0])["address"] else {
            throw AdminError("region \(new.name) has not heard from an active region; \(hint)")
        }
        let old: RegionView
        do {
            old = try RegionView(around: try NodeAddress(parsing: address), client: client)
        } catch {
            throw AdminError("cannot reach region \(new.active): \(error); \(hint)")
        }
        if let member = old.missing.first(where: \.servesSlots) {
            throw AdminError("\(member.reason); \(hint)")
        }
        return old
    }

    private func waitForLinks(of nodes: [RegionView.Node], to region: String, drained: Bool) throws {
        try client.wait(for: "region \(region) to catch up", seconds: timeoutSeconds) {
            for address in nodes.map(\.address) {
                let node = RegionView.Node(
                    address: address,
                    info: NodeState.fields(of: try client.run(["INFO", "regions"], on: address)))
                let link = node.link(to: region)
                // A primary without slots has nothing to send.
                guard link["state"] == "streaming" || link["state"] == "idle" else {
                    return "the link of \(address) is \(link["state"] ?? "missing")"
                        + (link["reason"].map { ": \($0)" } ?? "")
                }
                if drained, link["pending"] != "0" || node.info["region_unread_bytes"] != "0" {
                    return "\(address) has \(link["pending"] ?? "some") unacknowledged writes"
                }
            }
            return nil
        }
    }

    /// A cluster sends an invalidation of tags as the DELs of their keys.
    private func waitForInvalidations(on nodes: [RegionView.Node]) throws {
        try client.wait(for: "invalidated keys to be removed", seconds: timeoutSeconds) {
            for address in nodes.map(\.address) {
                let info = NodeState.fields(of: try client.run(["INFO", "coronet"], on: address))
                if info["tags_reclaiming"] ?? "0" != "0" { return "\(address) still has such keys" }
            }
            return nil
        }
    }

    private func activate(_ region: String, epoch: Int, on nodes: [RegionView.Node]) throws {
        for node in nodes { try client.run(["REGION", "ACTIVATE", region, "\(epoch)"], on: node.address) }
    }

    private func lastKnownLag(_ new: RegionView) -> String {
        let links = new.nodes.map { $0.link(to: new.active) }
        let lags = links.compactMap { $0["incoming_lag_ms"].flatMap { Int($0) } }
        guard let lag = lags.max(),
            let silence = links.compactMap({ NodeState.count($0["heard_ms_ago"]) }).max()
        else {
            return
                "The last known lag is unknown: the nodes of \(new.name) have received nothing since they started."
        }
        let state =
            lags.contains(-1)
            ? "A full sync from \(new.active) was under way, so keys may be missing or old"
            : "The last known lag behind \(new.active) was \(lag) ms"
        return "\(state), \(silence / 1000) s ago. Writes that have not arrived are lost."
    }
}
