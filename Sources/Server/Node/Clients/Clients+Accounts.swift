import Buffers
import Configuration
import Hooks
import Synchronization
import Wire

// What replies and buffers count against: the output limits and `maxmemory-clients`.
extension Clients {
    /// Shows `clientBudget` to the other cores.
    mutating func publishClientBytes(_ base: borrowing CoreBase) {
        base.node.clientMemory.buffered.add(
            clientBudget.bytes - clientBudget.publishedBytes, ordering: .relaxed)
        clientBudget.publishedBytes = clientBudget.bytes
        base.panel.largestClientBytes.store(clientBudget.largestBytes, ordering: .relaxed)
    }

    func isOverClientMemory(_ base: borrowing CoreBase) -> Bool {
        base.tuning.clientBytesMax > 0
            && base.node.clientMemory.buffered.load(ordering: .relaxed) > base.tuning.clientBytesMax
    }

    func mayEvictClient(_ index: ConnectionIndex) -> Bool {
        connections[index].countedBytes > 0
            && connections[index].flags.isDisjoint(with: [.noEvict, .regionLink])
    }

    /// A region's link bounds its own input, and would send again whatever a client's limit refuses.
    func inputBytesMax(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Int {
        connections[index].flags.contains(.regionLink) ? 1 << 30 : base.tuning.queryBufferLimit
    }

    func coreWithLargerClient(_ base: borrowing CoreBase) -> CoreID? {
        var (core, most): (CoreID?, Int) = (nil, clientBudget.largestBytes)
        for index in 0..<base.coreCount where index != base.id.index {
            let bytes = base.node.cores[index].largestClientBytes.load(ordering: .relaxed)
            if bytes > most { (core, most) = (CoreID(index), bytes) }
        }
        return core
    }

    /// What the reply to the connection's current command counts against; nil if it may have any size. Ask before
    /// `awaitPlace`, which uses up a CLIENT REPLY SKIP.
    @inline(__always)
    mutating func replyAccount(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> OutputAccount? {
        base.tuning.limitsClients
            || connections[index].flags.contains(anyOf: [.dropsOutput, .subscribed, .scriptClient])
            ? openAccount(index, base) : nil
    }

    @inline(never)
    private mutating func openAccount(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> OutputAccount?
    {
        let flags = connections[index].flags
        if flags.contains(.scriptClient) { return openScriptAccount(index, base) }
        guard flags.isDisjoint(with: .unlimited) else { return nil }
        if flags.silencesReply || connections[index].dropsOutput { return .discarding }
        if connections[index].account == nil {
            connections[index].account = OutputAccount(base.node.clientMemory)
        }
        updateAccount(index, base)
        return connections[index].account
    }

    /// A reply that another core builds for a script is limited by `lua-memory-limit`, like one of the script's own core.
    private mutating func openScriptAccount(_ index: ConnectionIndex, _ base: borrowing CoreBase)
        -> OutputAccount
    {
        let account = connections[index].account ?? OutputAccount(ClientMemory())
        account.update(queued: 0, outputMax: base.tuning.scripts.memoryLimit, memoryMax: 0)
        connections[index].account = account
        return account
    }

    /// Shows the connection's output and limits to the cores that build its replies.
    func updateAccount(_ index: ConnectionIndex, _ base: borrowing CoreBase) {
        guard let account = connections[index].account else { return }
        let flags = connections[index].flags
        account.update(
            queued: connections[index].outputBytes,
            outputMax: Int(clamping: base.tuning.outputLimit(of: flags).hardBytes),
            memoryMax: flags.contains(.noEvict) ? 0 : base.tuning.clientBytesMax)
        guard flags.contains(.shared) else { return }
        account.share(
            queued: connections[index].outputBytes, isInTransaction: flags.contains(.executing),
            nowMillis: base.now.rawValue)
    }

    /// Not by optional chaining, for which the compiler copies the whole connection to the heap.
    func hasExceededAccount(_ client: ConnectionIndex) -> Bool {
        guard let account = connections[client].account else { return false }
        return account.exceededLimit != nil
    }
}

extension CoreTuning {
    /// The limit of a connection's class. Those who have not authenticated get next to nothing.
    func outputLimit(of flags: Connection.Flags) -> BufferLimits.Limit {
        if !flags.contains(.authenticated) {
            return BufferLimits.Limit(
                hardBytes: UInt64(BeforeLogin.outputBytesMax), softBytes: 0, softSeconds: 0)
        }
        if flags.contains(.subscribed) { return outputLimits.pubsub }
        return flags.contains(.monitor) ? monitorLimit : outputLimits.normal
    }
}
