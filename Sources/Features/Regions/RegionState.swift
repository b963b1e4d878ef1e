import ClusterProtocol
import Commands
import Configuration
import Hooks
import Journal
import Keyspace
import Links
import Logging
import Reactor
import Synchronization

/// One core's part in a region. Lives on that core, and does nothing on a node without the `region` directive.
package struct RegionState {
    /// Where this core belongs.
    struct Membership {
        let context: RegionContext
        let core: CoreID
        let coreCount: Int
        let runID: String
        let journal: Journal
    }

    /// How often the first core looks at the journal, and every core at its stamp tables.
    static let tickMillis: UInt64 = 10

    package var actions = RegionActions()
    package private(set) var writer: RegionWriter?
    /// The error for a client's write, if the region takes none.
    package private(set) var writeRefusal: String?

    private(set) var member: Membership?
    private(set) var view = RegionView(role: RegionRole(epoch: 0, active: nil), isStarting: false)
    /// These two exist on the first core.
    private var coordinator: RoleCoordinator?
    private var driver: RegionDriver?
    /// Each REGION HELLO that waits until all cores have adopted its view.
    var greetings: [ClientID: (kind: RegionWelcome.Kind, coresAwaited: Int)] = [:]
    private var nextTick = Instant.past
    /// This turn is the first of a tick.
    private(set) var isTick = false
    /// The slots that this node writes, as of the last turn.
    private(set) var slots = SlotSet.empty
    private var seenRoutes: Int?
    var purge = TombstonePurge()
    /// The node's `maxmemory-policy` lets any key go. Node sets it in every turn.
    package var evictsAnyKey = false
    package var databaseCount = 1
    /// Tombstones that must stay have filled the node.
    var refusesDeletions = false

    package init() {}

    package init(
        _ context: RegionContext, core: CoreID, coreCount: Int, runID: String, journal: Journal,
        logger: Logger, now: UnixMillis
    ) {
        let identity = context.identity
        member = Membership(
            context: context, core: core, coreCount: coreCount, runID: runID, journal: journal)
        writer = RegionWriter(
            prefixes: MergedPrefixes(identity.prefixes), writer: .random(in: 1 ... .max),
            skewMillisMax: identity.skewMillisMax)
        view = context.firstView
        writeRefusal = view.writeRefusal(in: identity.name)
        purge.beginPass(memoryLimit: 0, at: now.rawValue)
        guard core == .first else { return }
        coordinator = RoleCoordinator(context, logger: logger)
        driver = RegionDriver(context, runID: runID, coreCount: coreCount, journal: journal, logger: logger)
    }

    package var isInUse: Bool { writer != nil }
    /// Whether the regions merge their writes, and so keep stamp tables.
    package var merges: Bool { writer?.prefixes.isEmpty == false }
    /// About the memory of the node's tombstones.
    package var tombstoneBytes: Int { member?.context.tombstoneBytes.load(ordering: .relaxed) ?? 0 }
    package var drivesLinks: Bool { driver != nil }
    package var deadline: Instant? { drivesLinks || merges ? nextTick : nil }

    // MARK: A turn

    package mutating func beginTurn(at instant: Instant) {
        isTick = instant >= nextTick
        if isTick { nextTick = instant.advanced(byMillis: Self.tickMillis) }
    }

    /// Takes note of the slots whose writes this node sends.
    /// - Parameter routesVersion: changes whenever `owned` may have; nil while the node's data may be replaced, and it sends nothing.
    package mutating func followSlots(_ owned: @autoclosure () -> SlotSet, routesVersion: Int?) {
        guard routesVersion != seenRoutes else { return }
        if routesVersion == nil { member?.context.history.add(1, ordering: .relaxed) }
        seenRoutes = routesVersion
        let current = routesVersion == nil ? .empty : owned()
        if current != slots { writer?.writer = .random(in: 1 ... .max) }
        slots = current
    }

    /// The journal position up to which `driveLinks` is to read; nil if the links have nothing to do.
    ///
    /// Call `followSlots` between the two: a link must know that it has lost a slot before it reads the deletion of that slot's keys.
    package func linkWork(_ links: Links) -> Int64? {
        guard let driver else { return nil }
        let end = driver.journal.readableEnd
        return isTick || driver.hasWork(upTo: end, links) ? end : nil
    }

    /// - Parameter login: holds `masteruser` and `masterauth`.
    package mutating func driveLinks(
        upTo end: Int64, over links: inout Links, login: ReplicationSettings, usesTLS: Bool, at moment: Moment
    ) {
        guard let driver else { return }
        driver.prepare(role: view.role, slots: slots, login: isTick ? login : nil, at: moment)
        driver.takeReplies(links)
        for link in driver.links {
            if let heard = link.heardRole.take() {
                coordinator?.submit(.heard(heard, from: link.peer), &actions)
            }
            link.advance()
        }
        driver.send(upTo: end, over: &links, usesTLS: usesTLS, &actions)
        if isTick {
            driver.publishStatus(slots: slots)
            if driver.hasAskedPeers(at: moment.instant) { coordinator?.endStart(&actions) }
        }
        followCoordinator()
    }

    // MARK: Messages

    package mutating func receive(_ message: RegionMessage) {
        switch message {
        case .change(let change): coordinator?.submit(change, &actions)
        case .heartbeat(let hello, let nowMillis):
            member?.context.state.withLock { $0.inbox.note(hello, nowMillis: nowMillis) }
        case .roleFileWritten(let error): coordinator?.fileWritten(error, &actions)
        case .exported(let number, let core, let position): driver?.noteExported(number, by: core, position)
        case .activated(let caller):
            actions.append(.send(.answer(caller.pending, error: nil), to: caller.core))
        case .adopt(let newer, let caller):
            adopt(newer)
            if let caller { actions.append(.send(.adopted(caller.pending), to: caller.core)) }
        case .barrier: break
        case .export(let job): actions.request(.export(job))
        case .adopted(let pending): noteAdopted(pending)
        case .answer(let pending, let error):
            actions.reply(to: pending) { if let error { $0.error(error) } else { $0.ok() } }
        }
        followCoordinator()
    }

    /// The first core does not wait for its own mail, so its links never use an old role.
    private mutating func followCoordinator() {
        if let newer = coordinator?.view { adopt(newer) }
    }

    private mutating func adopt(_ newer: RegionView) {
        guard newer.version > view.version, let name = member?.context.identity.name else { return }
        view = newer
        let refusal = view.writeRefusal(in: name)
        if refusal != writeRefusal { actions.request(.recheckBlockedClients) }
        writeRefusal = refusal
    }
}
