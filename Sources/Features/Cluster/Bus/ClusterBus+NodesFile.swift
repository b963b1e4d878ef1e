import ClusterProtocol
import Hooks
import Links
import Logging
import Reactor
import Service
import Synchronization

// Saves nodes.conf on a thread of its own. Frames and replies that depend on a change leave only after it is on disk.
extension ClusterBus {
    func hold(_ frame: [UInt8], for link: LinkID, untilSaved version: Int) {
        if BusMessage.isPublication(frame) {
            heldMessages.bytes += frame.count
        } else {
            // The protocol repeats what is lost.
            guard heldBytes - heldMessages.bytes <= max(settings.linkBytesMax, 16 << 20) else { return }
        }
        heldFrames.append((link, frame, version))
        heldBytes += frame.count
    }

    func acknowledgeMessages(batch: UInt64, of origin: CoreID, _ actions: inout ClusterActions) {
        if heldMessages.isFull, nextSaveAttempt == nil { return heldMessages.waiting.append((origin, batch)) }
        actions.request(.acknowledgeMessages(batch: batch, origin: origin))
    }

    func saveIfDue(at now: Instant, _ actions: inout ClusterActions) {
        guard !isSaving, savedVersion < machine.fileVersion, now >= nextSaveAttempt ?? .past else { return }
        isSaving = true
        let (text, version, context) = (machine.fileText, machine.fileVersion, context)
        actions.append(
            .runBlocking(on: context.fileThread) {
                let error =
                    context.fileThread.point.failure() ?? context.disk.replaceFile(context.path, with: text)
                return .bus(.saved(version: version, error))
            })
    }

    func noteSaved(version: Int, error: DiskError?, at now: Instant, _ actions: inout ClusterActions) {
        isSaving = false
        context.cannotSave.store(error != nil, ordering: .relaxed)
        guard let error else {
            if nextSaveAttempt.take() != nil { logger.notice("\(context.path) can be written again") }
            return savedVersion = version
        }
        // Stopping would lose the data in memory. A silent node is replaced like a dead one, and can come back.
        if nextSaveAttempt == nil {
            logger.error(
                "cannot write \(context.path): \(error); retrying, and sending no bus message that depends on it"
            )
        }
        nextSaveAttempt = now.advanced(byMillis: 1000)
        for held in heldReplies {
            actions.answer(held.reply) {
                $0.error("ERR the cluster configuration is in effect but could not be saved: \(error)")
            }
        }
        heldFrames.removeAll { !BusMessage.isPublication($0.frame) }
        (heldBytes, heldReplies) = (heldMessages.bytes, [])
    }

    /// Lets go of the frames and replies whose version is on disk.
    func release(_ coreLinks: inout Links, _ actions: inout ClusterActions) {
        releaseFrames(&coreLinks)
        let refuses = heldMessages.isFull && nextSaveAttempt != nil
        if context.refusesMessages.load(ordering: .relaxed) != refuses {
            context.refusesMessages.store(refuses, ordering: .relaxed)
        }
        for (origin, batch) in exchange(&heldMessages.waiting, with: []) {
            acknowledgeMessages(batch: batch, of: origin, &actions)
        }
        for held in exchange(&heldReplies, with: []) {
            // CLUSTER RESET also waits until the node is an empty primary.
            if held.version <= savedVersion, !held.isReset || !isChangingData {
                actions.request(.answer(held.reply, held.bytes))
            } else {
                heldReplies.append(held)
            }
        }
    }

    private func releaseFrames(_ coreLinks: inout Links) {
        let frames = Array(heldFrames.prefix { $0.version <= savedVersion })
        heldFrames.removeFirst(frames.count)
        var lost = 0
        for held in frames {
            heldBytes -= held.frame.count
            if BusMessage.isPublication(held.frame) {
                heldMessages.bytes -= held.frame.count
                if links[held.link] == nil { lost += 1 }
            }
            send(held.frame, on: held.link, &coreLinks)
        }
        if lost > 0 {
            logger.warning("\(lost) pub/sub messages were not sent: their cluster bus links have closed")
        }
    }
}
