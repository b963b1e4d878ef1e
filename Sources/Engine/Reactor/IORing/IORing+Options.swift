import CShims
import Glibc

extension IORing {
    /// Turns on the options that this kernel supports. Call it once, before the ring has sockets or registered buffers.
    /// With epoll, none is supported.
    package mutating func enable(_ options: RingOptions) {
        let version = MachineFacts.read().version ?? (0, 0)
        let isIOUring = epoll == nil
        if options.registeredFiles {
            // Before Linux 6.13 a removed file stays open until all older requests on registered resources have ended, so one
            // slow reader would keep the closed connections of other clients open.
            features.note("registered files", isActive: isIOUring && version >= (6, 13) && makeFileTable())
        }
        if options.receiveBundles {
            // Linux 6.10 has bundles, but before 6.16 one may continue after a partly filled buffer.
            let isOffered = unsafe isIOUring && queues.ring.features & UInt32(coronet_feature_bundles) != 0
            if isOffered, version >= (6, 16) { buffers.trackOrder() }
            features.note("receive bundles", isActive: buffers.tracksOrder)
        }
        if options.zeroCopyBytesMin > 0 {
            // Bytes that a peer has not acknowledged count as locked, also after the process has ended.
            let isActive = isIOUring && !features.sharesLockedMemory
            if isActive { zeroCopyBytesMin = options.zeroCopyBytesMin }
            features.reportsCopies = version >= (6, 2)
            features.note("zero-copy sends", isActive: isActive)
        }
        if options.busyPollMicros > 0 {
            features.note("busy polling", isActive: isIOUring && registerNAPI(options))
        }
    }

    /// Makes the ring's waits poll the NIC queues of its sockets. `IORING_REGISTER_NAPI` (Linux 6.9) is newer than liburing 2.3.
    private func registerNAPI(_ options: RingOptions) -> Bool {
        let opcode: UInt32 = 27
        // struct io_uring_napi: the time-out, one byte for prefer_busy_poll, and zeros. The kernel writes the old values back.
        var napi = [options.busyPollMicros, UInt32(options.prefersBusyPoll ? 1 : 0).littleEndian, 0, 0]
        return unsafe napi.withUnsafeMutableBytes {
            unsafe io_uring_register(UInt32(queues.ring.ring_fd), opcode, $0.baseAddress, 1) == 0
        }
    }

    /// Among listeners that share a port, the kernel gives these the connections whose packets arrive on `cpu`. Connections
    /// that arrive on a CPU which no listener has chosen are spread by hash as usual. Nil: there is no such CPU.
    package mutating func steer(_ listeners: [Int32], from cpu: CPU?) {
        let isActive = listeners.allSatisfy { listener in
            guard let cpu else { return false }
            return coronet_set_socket_option(listener, SOL_SOCKET, SO_INCOMING_CPU, Int32(cpu.number)) != 0
        }
        features.note("connection steering", isActive: isActive && !listeners.isEmpty)
    }
}

extension CPU {
    /// The other hardware thread of this CPU's physical core; nil without SMT.
    package var sibling: CPU? {
        sibling(in: smallFile("/sys/devices/system/cpu/cpu\(number)/topology/thread_siblings_list") ?? "")
    }

    /// The first other CPU in a kernel CPU list such as `0,32` or `0-1`.
    func sibling(in list: String) -> CPU? {
        list.split { !$0.isNumber }.compactMap { Int($0) }.first { $0 != number }.map(CPU.init)
    }
}
