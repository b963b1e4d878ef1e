import Hooks
import Logging
import Reactor
import Service
import Synchronization

/// Changes the node's `RegionView`. Lives on the first core.
///
/// A new epoch is written to the role file before any core acts on it. The write runs on another thread, and later changes wait for
/// it, so an older role never replaces a newer one in the file.
struct RoleCoordinator {
    private let context: RegionContext
    private let logger: Logger
    private(set) var view: RegionView
    /// The change whose role is being written.
    private var writing: (change: RoleChange, role: RegionRole)?
    /// At most one for each blocked client, and one for each peer.
    private var waiting: [RoleChange] = []

    init(_ context: RegionContext, logger: Logger) {
        (self.context, self.logger, view) = (context, logger, context.firstView)
    }

    mutating func submit(_ change: RoleChange, _ actions: inout RegionActions) {
        if case .heard(let role, let peer) = change {
            guard context.identity.role(view.role, hearing: role) != view.role else { return }
            waiting.removeAll { if case .heard(_, peer) = $0 { true } else { false } }
        }
        waiting.append(change)
        proceed(&actions)
    }

    mutating func fileWritten(_ error: DiskError?, _ actions: inout RegionActions) {
        guard let (change, role) = writing.take() else { return }
        let problem = error.map { "cannot write \(context.path): \($0)" }
        switch (change, problem) {
        case (_, nil): apply(change, role, &actions)
        case (.activate(_, let caller), let problem?): refuse(caller, "ERR \(problem)", &actions)
        case (.hello(let hello, _, _), let problem?):
            warn(problem, peer: hello.from)
            apply(change, role, &actions)
        case (.heard(_, let peer), let problem?):
            warn(problem, peer: peer)
            apply(change, role, &actions)
        }
        proceed(&actions)
    }

    /// The peers have been asked. Writes stay refused while a role is being written: it may be a demotion that a peer has reported.
    mutating func endStart(_ actions: inout RegionActions) {
        guard view.isStarting, writing == nil else { return }
        view.isStarting = false
        publish()
        actions.append(.broadcast(.adopt(view, confirmingTo: nil)))
    }

    private mutating func proceed(_ actions: inout RegionActions) {
        while writing == nil, !waiting.isEmpty {
            let change = waiting.removeFirst()
            switch change {
            case .activate(let role, let caller):
                if let error = context.identity.refusal(toActivate: role, over: view.role) {
                    refuse(caller, error, &actions)
                } else {
                    write(role, for: change, &actions)
                }
            case .hello(let hello, _, _): hear(hello.role, in: change, &actions)
            case .heard(let role, _): hear(role, in: change, &actions)
            }
        }
    }

    private mutating func hear(_ other: RegionRole, in change: RoleChange, _ actions: inout RegionActions) {
        let role = context.identity.role(view.role, hearing: other)
        if role.epoch > view.role.epoch {
            write(role, for: change, &actions)
        } else {
            apply(change, role, &actions)
        }
    }

    private mutating func write(_ role: RegionRole, for change: RoleChange, _ actions: inout RegionActions) {
        writing = (change, role)
        actions.append(
            .runBlocking(on: context.fileThread) { [context] in
                .roleFileWritten(
                    context.fileThread.point.failure()
                        ?? context.disk.replaceFile(context.path, with: role.file))
            })
    }

    private mutating func apply(_ change: RoleChange, _ role: RegionRole, _ actions: inout RegionActions) {
        if role != view.role, role.epoch >= view.role.epoch {
            (view.role, view.claims) = (role, [:])
            context.history.add(1, ordering: .relaxed)
            logger.notice("region \(role.active ?? "") is active (epoch \(role.epoch))")
        }
        if case .hello(let hello, let client, _) = change, view.role.active == hello.from,
            !hello.slots.isEmpty
        {
            view.claim(hello.slots, for: client)
        }
        publish()
        switch change {
        case .activate(_, let caller):
            let adopt = RegionMessage.adopt(view, confirmingTo: nil)
            actions.append(
                .step(AllShardsAction(prepare: adopt, onEachCore: .barrier, finish: .activated(caller))))
        case .hello(_, _, let caller): actions.append(.broadcast(.adopt(view, confirmingTo: caller)))
        case .heard: actions.append(.broadcast(.adopt(view, confirmingTo: nil)))
        }
    }

    private mutating func publish() {
        view.version += 1
        let (role, isStarting) = (view.role, view.isStarting)
        context.state.withLock { ($0.role, $0.isStarting) = (role, isStarting) }
    }

    private func refuse(_ caller: RegionCaller, _ error: String, _ actions: inout RegionActions) {
        actions.append(.send(.answer(caller.pending, error: error), to: caller.core))
    }

    private func warn(_ problem: String, peer: String) {
        logger.error("\(problem); after a restart this node learns its role from \(peer) again")
    }
}
