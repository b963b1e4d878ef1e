import Commands
import Hooks
import Journal
import Synchronization

/// The records of writes that have run at once on their cores, but must enter the journal together, or behind others that are not there yet.
/// Shared by those cores.
///
///     origin   makes it, and sends it with one batch to each core that has one of its writes
///     owner    runs the batch, adds the records, marks the keys (`Marks`), and counts it down when its turn ends
///     the last appends it between MULTI and EXEC, counts down the blocks that follow it, and tells `cores`
///
/// No key is locked meanwhile. A request that uses a marked key runs too, in a block that follows this one, and only its reply waits.
/// That is controlled lock violation (Graefe and others, 2013). A block follows only blocks that have reached the shard before it, and
/// fences give all shards one order, so there is no cycle.
///
/// Bound: the records of one batch for each core.
final class WaveBlock: Sendable {
    private struct State {
        /// Batches, requests that are set aside, scripts, and earlier blocks.
        var awaited: Int
        var followers: [WaveBlock] = []
        var audience = Journal.Audience()
        var isAppended = false
    }

    /// The cores that have marks or replies waiting for it.
    let cores: [CoreID]
    private let records = JournalBlock()
    private let state: Mutex<State>

    init(of cores: [CoreID], awaiting count: Int) {
        self.cores = cores
        state = Mutex(State(awaited: count))
    }

    var isAppended: Bool { state.withLock { $0.isAppended } }

    // MARK: By a core that it still awaits

    func awaitOneMore() { state.withLock { $0.awaited += 1 } }

    func follow(_ earlier: WaveBlock) {
        awaitOneMore()
        let isOpen = earlier.state.withLock {
            if !$0.isAppended { $0.followers.append(self) }
            return !$0.isAppended
        }
        if !isOpen { state.withLock { $0.awaited -= 1 } }
    }

    func address(to audience: Journal.Audience) { state.withLock { $0.audience.formUnion(audience) } }

    func add(_ block: borrowing JournalBlock, from source: JournalBlock.Source?) {
        block.move(to: records, from: source)
    }

    /// Appends it if it has awaited nothing else. Returns the blocks to count down then, and who has received it.
    func countDown(into journal: Journal) -> (followers: [WaveBlock], audience: Journal.Audience)? {
        let (awaited, audience) = state.withLock {
            $0.awaited -= 1
            return ($0.awaited, $0.audience)
        }
        guard awaited == 0 else { return nil }
        records.publish(to: journal, for: audience)
        return state.withLock {
            $0.isAppended = true
            return (exchange(&$0.followers, with: []), audience)
        }
    }

    // MARK: By any of its cores

    /// False if it is in the journal already.
    @discardableResult
    func add(_ log: borrowing EffectLog, from source: JournalBlock.Source?) -> Bool {
        records.add(log.writer.buffer.bytes, count: log.commandCount, databases: log.databases, from: source)
    }
}
