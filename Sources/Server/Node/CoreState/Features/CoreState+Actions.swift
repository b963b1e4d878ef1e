import Cluster
import Hooks
import Migration
import Persistence
import Regions

extension CoreState {
    /// Takes the place of a reply that a feature writes later, and blocks the client until then. The command returns `.stopAfter`.
    package mutating func deferReply(_ index: ConnectionIndex) -> PendingReply {
        block(index, for: .deferredReply)
        return PendingReply(
            client: clients.connections[index].socket, ticket: clients.awaitPlace(index),
            version: clients.connections[index].reply.version)
    }

    /// Carries out a feature's action, or returns the request that only the feature's adapter understands.
    /// It is specialised here for the features of NodeControl, which cannot do that itself.
    /// - Parameter deliver: hands a message to the feature on the core where it has arrived.
    @_specialize(where Message == AOFState.Message, Request == AOFState.Request)
    @_specialize(where Message == ClusterMessage, Request == ClusterRequest)
    @_specialize(where Message == RegionMessage, Request == RegionRequest)
    @_specialize(where Message == MigrationMessage, Request == MigrationRequest)
    package mutating func perform<Message, Request>(
        _ action: Action<Message, Request>, deliver: @escaping @Sendable (inout CoreState, Message) -> Void
    ) -> Request? {
        switch action {
        case .reply(let pending, let bytes):
            fulfil(pending.client, ticket: pending.ticket, with: bytes.span.raw)
            clients.unblock(pending.client)
        case .push(let client, let bytes): push(client, bytes.span.raw)
        case .close(let client): requestClose(client)
        case .send(let message, let core): base.tell(core) { deliver(&$0, message) }
        case .broadcast(let message): base.tellAllCores { deliver(&$0, message) }
        case .step(let step): begin(step, deliver: deliver)
        case .runBlocking(let thread, let work):
            let results = diskWaits.begin()
            base.active.insert(.diskWaits)
            thread.perform {
                let message = work()
                results.put(DiskWaits.Sequel { deliver(&$0, message) })
            }
        case .setCondition(let condition, let isOn): base.setCondition(condition, isOn: isOn)
        case .request(let request): return request
        }
        return nil
    }

    /// In each turn while a thread has work of this core; the core looks once a millisecond.
    mutating func endDiskWaits() { for sequel in diskWaits.takeEnded() { sequel.run(&self) } }

    private mutating func begin<Message>(
        _ step: AllShardsAction<Message>, deliver: @escaping @Sendable (inout CoreState, Message) -> Void
    ) {
        let body: @Sendable (inout CoreState) -> Void = { deliver(&$0, step.onEachCore) }
        let finish: @Sendable (inout CoreState) -> Void = { state in
            if let message = step.finish { deliver(&state, message) }
        }
        if let message = step.prepare {
            stepAfterPendingWrites({ deliver(&$0, message) }, step: body, finish: finish)
        } else {
            beginStepOnAllShards(body, finish: finish)
        }
    }
}
