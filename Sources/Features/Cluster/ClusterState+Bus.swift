import ClusterProtocol
import Hooks
import Links
import Reactor

// What Node asks of the bus. These do nothing on a core other than core 0.
extension ClusterState {
    package var runsBus: Bool { bus != nil }

    package func isBusDue(at now: Instant, hasLinkEvents: Bool) -> Bool {
        guard let bus else { return false }
        return bus.hasEvents || now >= bus.nextTick || hasLinkEvents
    }

    package mutating func runBus(_ inputs: ClusterInputs, links: inout Links) {
        bus?.run(inputs, &links, &actions)
    }

    package mutating func handle(_ event: BusEvent, _ inputs: ClusterInputs) {
        bus?.handle(event, inputs, &actions)
    }

    /// Takes a connection to the bus port. The bus has no password, so protected mode applies to it as to clients.
    package func accept(_ link: Link, isProtected: Bool, _ inputs: ClusterInputs, links: inout Links) {
        guard let bus else { return links.close(link, reason: "not started") }
        bus.accept(link, isProtected: isProtected, inputs, &links)
    }

    package func report() -> ClusterSummary? { bus?.machine.summary }

    // MARK: Replication

    /// This primary has resumed without files, and has had no key since.
    package var servesWithoutData: Bool { bus?.machine.servesWithoutData ?? false }

    package var confirmedPrimaryID: String? { bus?.machine.confirmedPrimaryID.map { "\($0)" } }

    /// The link to the primary has come up.
    package func noteSynced() {
        guard let bus else { return }
        (bus.hasSynced, bus.hasEvents) = (true, true)
    }

    // MARK: Slot migration

    /// Whether the running export should send keys.
    package var wantsKeys: Bool { bus?.machine.migrations.wantsKeys ?? false }

    /// Reports what the export has sent. Returns whether it has moved to its next stage; `.exportAdvanced` must then follow.
    package func noteSent(keys: Int, bytes: Int, backlog: Int?) -> Bool {
        bus?.machine.migrations.sent(keys: keys, bytes: bytes, backlog: backlog) ?? false
    }

    // MARK: Pub/sub

    /// Sends a message to the other members.
    package func publish(channel: [UInt8], payload: [UInt8], isSharded: Bool) {
        bus?.machine.publish(channel: channel, payload: payload, isSharded: isSharded)
        bus?.hasEvents = true
    }

    /// Whether a publisher on this core may be answered without waiting for `acknowledgeMessages`.
    package var takesMessagesAtOnce: Bool { bus?.heldMessages.isFull == false }

    /// Tells a core that the messages of its batch have been taken, once there is room for more.
    package mutating func acknowledgeMessages(batch: UInt64, of origin: CoreID) {
        guard let bus else { return actions.request(.acknowledgeMessages(batch: batch, origin: origin)) }
        bus.acknowledgeMessages(batch: batch, of: origin, &actions)
    }
}
