/// Which of a link's connections may send the next frame. On the primary.
///
/// A core that has just written sends the frame itself, which wakes nobody. But no connection gets more than `leadBytesMax`
/// ahead of the one that has sent least, so the bytes are spread even if one core makes all the writes.
package struct FlowSchedule: Sendable {
    private struct Flow {
        let number: Int
        let core: Int
        var isSending: Bool
        var sentBytes = 0
        /// The same, counted from the least load at the time when it began to send.
        var load = 0
    }

    package enum Admission: Equatable {
        case joined
        /// Another core has fewer connections.
        case elsewhere
        case badNumber
    }

    package static var leadBytesMax: Int { 256 << 10 }
    /// A frame ends at the first boundary between writes after so many bytes, or with the stream.
    package static var frameBytes: Int { 32 << 10 }

    private var flows: [Flow]
    private var countByCore: [Int]
    /// The index of the sending flow with the least load.
    private var least: Int?
    /// Flow 0 takes all frames, since they may wait in its spool for long: a later frame on another connection could not be applied.
    private var isCatchingUp: Bool

    /// Flow 0 is the connection that has asked for the stream. It sends frames once it is started.
    package init(coreCount: Int, firstCore: Int, isCatchingUp: Bool = false) {
        self.isCatchingUp = isCatchingUp
        flows = [Flow(number: 0, core: firstCore, isSending: false)]
        countByCore = Array(repeating: 0, count: coreCount)
        countByCore[firstCore] = 1
    }

    package mutating func admit(_ number: Int, on core: Int, anywhere: Bool) -> Admission {
        guard (1..<FlowOffer.flowsMax).contains(number), index(of: number) == nil else { return .badNumber }
        guard anywhere || countByCore[core] == countByCore.min() else { return .elsewhere }
        countByCore[core] += 1
        flows.append(Flow(number: number, core: core, isSending: false))
        start(number)
        return .joined
    }

    package mutating func start(_ number: Int) {
        guard let index = index(of: number), !flows[index].isSending else { return }
        flows[index].load = least.map { flows[$0].load } ?? 0
        flows[index].isSending = true
        least = least ?? index
    }

    package mutating func endCatchUp() {
        isCatchingUp = false
        start(0)
    }

    package func maySend(_ number: Int) -> Bool {
        if isCatchingUp { return number == 0 }
        guard let least, let index = index(of: number), flows[index].isSending else { return false }
        return flows[index].load - flows[least].load < Self.leadBytesMax
    }

    package mutating func charge(_ number: Int, bytes: Int) {
        guard let index = index(of: number) else { return }
        flows[index].sentBytes += bytes
        if isCatchingUp { return }
        flows[index].load += bytes
        guard index == least else { return }
        for other in flows.indices
        where flows[other].isSending && flows[other].load < flows[least ?? index].load {
            least = other
        }
    }

    /// The core to wake over bytes that nobody has taken: it may always send.
    package var nextCore: Int? { isCatchingUp ? nil : least.map { flows[$0].core } }

    /// Stream bytes by connection, in the order of their numbers.
    package var sentBytes: [Int] { flows.sorted { $0.number < $1.number }.map(\.sentBytes) }

    private func index(of number: Int) -> Int? { flows.firstIndex { $0.number == number } }
}
