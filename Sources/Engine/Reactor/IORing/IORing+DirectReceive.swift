import BasicContainers
import CShims
import Glibc
import Synchronization

// A multishot receive empties its socket into the shared buffers, megabytes in one turn, whether or not the loop has use for them yet.
// For bulk input that costs a copy and the CPU's caches. So a socket whose owner calls `receive(_:into:)` changes to single-shot
// receives. After each of those nothing is armed until the next turn, and the owner reads on, as much as it wants and to where it
// wants it. After a few receives without such a call, the socket is multishot again.
extension IORing {
    static var singleReceivesMax: UInt8 { 4 }

    /// Receives without waiting; see the protocol.
    package mutating func receive(_ socket: SocketID, into room: inout MutableRawSpan) -> Int {
        guard !room.isEmpty, disarm(socket) else { return 0 }
        submit()
        guard hasRoomForCompletions else { return 0 }
        let result = unsafe room.withUnsafeMutableBytes { unsafe receiveNow(socket.slot, into: $0) }
        if result > 0 { counters.directBytes &+= UInt64(result) }
        return result == -EAGAIN || result == -EINTR ? 0 : Int(result)
    }

    /// See the protocol. A cancelled receive is armed again.
    package mutating func receiveSingly(_ isOn: Bool) {
        guard exchange(&receivesSingly, with: isOn) != isOn, isOn else { return }
        for index in 0..<sockets.count where sockets[index].flags.isDisjoint(with: [.singleShot, .closing]) {
            cancelReceive(index)
        }
    }

    /// Keeps a socket single-shot, or begins the change. Returns whether its receive has ended with the event at hand.
    mutating func disarm(_ socket: SocketID) -> Bool {
        let index = socket.slot
        guard sockets.holds(slot: index, generation: socket.generation),
            sockets[index].flags.intersection([.receiveWanted, .secure]) == .receiveWanted
        else { return false }
        sockets[index].singleReceives = Self.singleReceivesMax
        if !sockets[index].flags.contains(.singleShot) { cancelReceive(index) }
        return sockets[index].flags.intersection([.singleShot, .receiveArmed, .starved]) == .singleShot
    }

    /// With half of the queue free, the completion does not end up in the kernel's overflow list.
    private var hasRoomForCompletions: Bool {
        unsafe queues.completionTail.pointee.load(ordering: .acquiring) &- completionNext <= queues
            .completionMask / 2
            && queues.submissionFlags.pointee.load(ordering: .relaxed) & IORING_SQ_CQ_OVERFLOW == 0
    }

    /// MSG_DONTWAIT makes the receive end inside the enter that submits it, so the kernel has `room` only during this call.
    /// The completion stays in the queue, where the next turn skips it.
    private mutating func receiveNow(_ index: UInt32, into room: UnsafeMutableRawBufferPointer) -> Int32 {
        let token = Self.token(.directReceive, slot: index, generation: sockets[index].generation)
        let entry = unsafe nextSubmission()
        unsafe io_uring_prep_recv(
            entry, sockets[index].descriptor, room.baseAddress, min(room.count, 1 << 30), Int32(MSG_DONTWAIT))
        unsafe entry.pointee.user_data = token
        var next = unsafe queues.completionTail.pointee.load(ordering: .acquiring)
        for attempt in 0..<1000 {
            // A kernel may leave the report of a failure to its deferred task work.
            if attempt > 0 { enter(submitting: 0, waitUntil: .past) }
            submit()
            while unsafe next != queues.completionTail.pointee.load(ordering: .acquiring) {
                let completion = unsafe queues.completions[Int(next & queues.completionMask)]
                if completion.user_data == token { return completion.res }
                next &+= 1
            }
        }
        preconditionFailure("a receive that may not wait has not ended")
    }

    /// Before a turn: arms the sockets again, and drops the completions that have been read, which would keep it from waiting.
    @inline(never)
    mutating func endDirectReceives() {
        for position in endedSingles.indices {
            let index = endedSingles[position]
            if sockets[index].flags.intersection([.receiveWanted, .receiveArmed, .starved]) == .receiveWanted
            {
                armReceive(index)
            }
        }
        endedSingles.removeAll(keepingCapacity: true)
        while unsafe completionNext != queues.completionTail.pointee.load(ordering: .acquiring),
            unsafe queues.completions[Int(completionNext & queues.completionMask)].user_data >> 56
                == Operation.directReceive.rawValue
        {
            completionNext &+= 1
        }
        unsafe queues.completionHead.pointee.store(completionNext, ordering: .releasing)
    }

    /// Prepares a receive of one buffer.
    @inline(never)
    mutating func prepareSingleReceive(_ index: UInt32, in entry: UnsafeMutablePointer<io_uring_sqe>) {
        unsafe io_uring_prep_recv(entry, sockets[index].descriptor, nil, buffers.size, 0)
        if sockets[index].singleReceives > 0 { sockets[index].singleReceives -= 1 }
        sockets[index].flags.insert(.singleShot)
    }
}
