import Hooks

/// Keeps each connection's writes in their order in the journal, and so for replicas and after a restart. One for all connections of a core.
///
/// A core appends its own records when its turn ends, whatever place the fence has given them. So a turn with a write behind an unanswered
/// request, or with a write across cores, sends its writes in `WaveBlock`s. These follow each other as a **chain**. A connection remembers the
/// chain of its latest write, and the chain of its next write follows that one. If that write has left without a block, the next one waits.
///
/// For example, `SET a; SET b` share a block. If `SET a` arrives alone and `SET b` a turn later, `SET b` waits for the reply.
struct WriteOrder {
    /// The number of the chain that takes the next write. Wraps around.
    private(set) var chain: UInt32 = 1
    /// The latest chain whose requests have left without a block.
    private var withoutBlock: UInt32 = 0
    var needsBlock = false
    /// What a block must follow to be behind a chain, as long as it is not in the journal.
    private var ends: [(chain: UInt32, block: WaveBlock)] = []

    init() {}

    var isEmpty: Bool { ends.isEmpty }

    /// Whether a write can follow a chain.
    @inline(__always)
    func hasBlocks(_ earlier: UInt32) -> Bool {
        earlier == chain || Int32(bitPattern: earlier &- withoutBlock) > 0
            || ends.contains { $0.chain == earlier }
    }

    /// Puts a connection's next write behind the chain of its last, which becomes the open one.
    @inline(__always)
    mutating func follow(_ earlier: inout UInt32) {
        if earlier != chain { followEnds(of: earlier) }
        (earlier, needsBlock) = (chain, true)
    }

    @inline(never)
    private mutating func followEnds(of earlier: UInt32) {
        for (_, block) in ends.filter({ $0.chain == earlier })
        where !ends.contains(where: { $0.chain == chain && $0.block === block }) {
            ends.append((chain, block))
        }
    }

    /// Makes a block the end of the open chain.
    mutating func append(_ block: WaveBlock) {
        for end in ends where end.chain == chain { block.follow(end.block) }
        ends.removeAll { [chain] in $0.chain == chain }
        ends.append((chain, block))
    }

    /// Requests have left. Later writes do not follow them, unless their connections ask for it.
    @inline(__always)
    mutating func endChain() {
        if !needsBlock { withoutBlock = chain }
        (chain, needsBlock) = (chain &+ 1, false)
    }

    /// A block is in the journal.
    mutating func remove(_ block: WaveBlock) { ends.removeAll { $0.block === block } }
}
