import ClusterProtocol
import Hooks
import Reactor
import Service
import Synchronization
import Wire

// Saves nodes.conf on a thread of its own. Frames and replies that depend on a change leave only after it is on disk.
extension CoreState {
    mutating func saveAndRelease(_ bus: ClusterBus) {
        release(bus)
        guard !bus.isSaving, bus.savedVersion < bus.machine.fileVersion,
            instant >= bus.nextSaveAttempt ?? .past
        else { return }
        bus.isSaving = true
        let (text, version) = (bus.machine.fileText, bus.machine.fileVersion)
        let (path, disk) = (bus.context.path, node.disk)
        onDiskThread(using: node.nodesFileThread) {
            disk.replaceFile(path, with: text)
        } then: { state, error in
            state.savedNodesFile(version: version, error: error)
        }
    }

    private mutating func savedNodesFile(version: Int, error: DiskError?) {
        guard let bus = cluster.bus else { return }
        (bus.isSaving, bus.hasEvents) = (false, true)
        guard let error else {
            if bus.nextSaveAttempt.take() != nil {
                node.logger.notice("\(bus.context.path) can be written again")
            }
            return bus.savedVersion = version
        }
        // Stopping would lose the data in memory. A silent node is replaced like a dead one, and can come back.
        if bus.nextSaveAttempt == nil {
            node.logger.error(
                "cannot write \(bus.context.path): \(error); retrying, and sending no bus message that depends on it"
            )
        }
        bus.nextSaveAttempt = instant.advanced(byMillis: 1000)
        for held in bus.heldReplies {
            complete(held.reply) {
                $0.error("ERR the cluster configuration is in effect but could not be saved: \(error)")
            }
        }
        bus.heldFrames.removeAll { !BusMessage.isPublication($0.frame) }
        (bus.heldBytes, bus.heldReplies) = (bus.heldMessages.bytes, [])
    }

    private mutating func release(_ bus: ClusterBus) {
        let saved = bus.savedVersion
        let frames = Array(bus.heldFrames.prefix { $0.version <= saved })
        bus.heldFrames.removeFirst(frames.count)
        var lost = 0
        for held in frames {
            bus.heldBytes -= held.frame.count
            if BusMessage.isPublication(held.frame) {
                bus.heldMessages.bytes -= held.frame.count
                if bus.links[held.link] == nil { lost += 1 }
            }
            sendFrame(held.frame, on: held.link, bus)
        }
        if lost > 0 {
            node.logger.warning("\(lost) pub/sub messages were not sent: their cluster bus links have closed")
        }
        let refuses = bus.heldMessages.isFull && bus.nextSaveAttempt != nil
        if bus.context.refusesMessages.load(ordering: .relaxed) != refuses {
            bus.context.refusesMessages.store(refuses, ordering: .relaxed)
        }
        for (origin, batch) in exchange(&bus.heldMessages.waiting, with: []) {
            acknowledgeMessages(batch: batch, of: origin)
        }
        // CLUSTER RESET also waits until the node is an empty primary.
        let isSettled = !bus.isPromoting && bus.purging.isEmpty && bus.toPurge.isEmpty
        let replies = bus.heldReplies
        bus.heldReplies = []
        for held in replies {
            if held.version <= saved, isSettled || !held.reply.isReset {
                complete(held.reply) { $0.buffer.append(held.bytes) }
            } else {
                bus.heldReplies.append(held)
            }
        }
    }
}
