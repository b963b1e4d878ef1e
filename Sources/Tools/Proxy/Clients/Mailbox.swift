import CacheTables
import Reactor
import Synchronization

/// What other threads have for one thread's clients.
final class Mailbox: Sendable {
    enum Letter {
        /// For the target of a REDIRECT.
        case invalidation(Invalidation)
        case kill
    }

    /// By client ID. An `Invalidation` limits its own size.
    fileprivate struct Contents {
        var invalidations: [Int: Invalidation] = [:]
        var killed: Set<Int> = []
    }

    /// Nil in a simulation.
    fileprivate let wakeHandle: WakeHandle?
    fileprivate let contents = Mutex(Contents())
    fileprivate let hasContents = Atomic(false)

    init(wakeHandle: WakeHandle?) { self.wakeHandle = wakeHandle }
}

extension Router {
    func post(_ letter: Mailbox.Letter, to client: ClientRecord) {
        let wasEmpty = client.mailbox.contents.withLock {
            switch letter {
            case .invalidation(let invalidation):
                $0.invalidations[client.id, default: Invalidation()].add(invalidation)
            case .kill: $0.killed.insert(client.id)
            }
            return !client.mailbox.hasContents.exchange(true, ordering: .releasing)
        }
        if wasEmpty, let thread = client.mailbox.wakeHandle { threadsToWake.append(thread) }
    }

    /// Every turn, before its events.
    func openMailbox() {
        guard mailbox.hasContents.load(ordering: .acquiring) else { return }
        let contents = mailbox.contents.withLock {
            mailbox.hasContents.store(false, ordering: .relaxed)
            return exchange(&$0, with: Mailbox.Contents())
        }
        for id in contents.killed { if let client = clients[id] { close(client) } }
        for (id, invalidation) in contents.invalidations {
            if let client = clients[id] { write(invalidation, to: client) }
        }
    }
}
