import BasicContainers
import Buffers
import Hooks
import MemoryBudget
import Persistence
import Reactor
import Wire

/// The connections of one core: their buffers, the order of their replies, their waits, permissions and accounts. It knows no shard.
/// Lives on that core.
package struct Clients: ~Copyable {
    package var connections = ConnectionTable()
    package var connectionCount = 0
    /// Connections with replies to send.
    var flushList = UniqueArray<ConnectionIndex>()
    /// Connections that the ring has to close.
    var closeList: [SocketID] = []
    /// Connections whose receiving the ring has to stop or start.
    var receiveList: [ReceiveChange] = []
    /// Connections whose buffered requests may run again.
    var resumeList: [SocketID] = []
    /// Those whose next request may run in the next turn at the earliest.
    var postponed: [SocketID] = []
    /// Connections that are blocked until all they asked has been answered.
    var resumeWhenAnswered: [SocketID] = []
    var heldMessages = HeldMessages()
    /// Empty reply buffers, warm ones last.
    var bufferPool = BufferPool()
    var requestBuffers = RequestBuffers()
    var clientBudget = ClientBudget()
    package var flight: FlightBudget
    var flightLooks = FlightLooks()
    package var heldReplies = HeldReplies()
    /// Ranges of the last request that took the parser's general path. Those of an inline request lie in its parser's canonical form.
    var parsedRanges: [ArgumentRange] = []
    /// Bytes that a reply of another core has taken lately.
    var hopReplyBytes = 0
    /// What TIME has answered in the running script, and how often.
    var scriptTime: (micros: Int64, count: Int)?
    var pacing = TurnPacing()
    /// `AcceptPacing.isShedding`
    package var isOverloaded = false
    private let inPlace = InPlace()

    init(_ flight: NodeFlight) {
        self.flight = FlightBudget(flight)
        flushList.reserveCapacity(1024)
    }
}
