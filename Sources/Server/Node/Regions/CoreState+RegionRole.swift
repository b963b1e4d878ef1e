import ClusterProtocol
import Commands
import Logging
import Reactor
import Regions
import Service
import Synchronization
import Wire

extension CoreState {
    /// REGION HELLO, REGION ACTIVATE
    mutating func performRegion(_ slot: Int, _ command: SubcommandID, _ call: borrowing Call) -> Progress {
        guard let context = node.region else {
            connections[slot].reply.error("REGION that node has no region directive" as StaticString)
            return .goOn
        }
        var words: [String] = []
        for index in 0..<call.arguments.count { words.append(call.arguments[index].text) }
        if command == .regionActivate { return activate(slot, words, context) }
        if let hello = RegionHello(words) {
            welcome(slot, hello, context)
        } else {
            connections[slot].reply.syntaxError()
        }
        return .goOn
    }

    private mutating func welcome(_ slot: Int, _ hello: RegionHello, _ context: RegionContext) {
        let nowMillis = now.rawValue
        if let reason = context.identity.refusal(
            of: hello, role: context.state.withLock({ $0.role }), nowMillis: nowMillis)
        {
            connections[slot].flags.remove(.regionLink)
            return connections[slot].reply.error("REGION \(reason)")
        }
        hear(hello.role, from: hello.from, context)
        connections[slot].flags.insert(.regionLink)
        let client = connections[slot].id
        let role = context.state.withLock { state in
            state.inbox.note(hello, nowMillis: nowMillis)
            if state.role.active == hello.from, !hello.slots.isEmpty {
                state.inbox.claim(hello.slots, for: client)
            }
            return state.role
        }
        let welcome = RegionWelcome(
            history: "\(node.identity.runID)-\(context.history.load(ordering: .relaxed))", role: role,
            kind: cluster.isOn ? .cluster : replication.isReplica ? .replica : .primary)
        connections[slot].reply.array(welcome.words.count)
        for word in welcome.words { connections[slot].reply.bulk(word) }
    }

    private mutating func activate(_ slot: Int, _ words: [String], _ context: RegionContext) -> Progress {
        let current = context.state.withLock { $0.role }
        let role = RegionRole(epoch: UInt64(words[3]) ?? 0, active: words[2])
        var refusal: String?
        if words[2] != context.identity.name, !context.identity.peers.contains(words[2]) {
            refusal = "ERR this node knows no such region"
        } else if role != current, role.epoch <= current.epoch || role.epoch > 1 << 62 {
            refusal = "ERR the epoch must be above \(current.epoch)"
        } else if let error = node.disk.replaceFile(context.path, with: role.file) {
            refusal = "ERR cannot write \(context.path): \(error)"
        }
        if let refusal {
            connections[slot].reply.error(refusal)
            return .goOn
        }
        take(role, context)
        return askAllCores(slot: slot, settlesWrites: true) {
            $0.followRegionRole()
        } finish: { _, _, reply in
            reply.ok()
        }
    }

    /// Adopts what a peer says of the roles, if that is newer. The file is written on this core, once per promotion.
    mutating func hear(_ other: RegionRole, from peer: String, _ context: RegionContext) {
        let current = context.state.withLock { $0.role }
        let role = context.identity.role(current, hearing: other)
        guard role != current else { return }
        if role.epoch > current.epoch,
            let error = node.disk.replaceFile(context.path, with: role.file)
        {
            node.logger.error(
                "cannot write \(context.path): \(error); after a restart this node learns its role from \(peer) again"
            )
        }
        take(role, context)
        tellAllCores { $0.followRegionRole() }
    }

    private mutating func take(_ role: RegionRole, _ context: RegionContext) {
        let isNew = context.state.withLock { state in
            guard role != state.role, role.epoch >= state.role.epoch else { return false }
            state.role = role
            state.inbox.dropClaims()
            return true
        }
        guard isNew else { return }
        context.history.add(1, ordering: .relaxed)
        node.logger.notice("region \(role.active ?? "") is active (epoch \(role.epoch))")
        followRegionRole()
    }

    mutating func followRegionRole() {
        regions.writeRefusal = node.region?.writeRefusal
        // Has the blocked clients looked at.
        blocking.routesVersion = .max
    }
}
