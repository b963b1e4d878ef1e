import Configuration
import Reactor
import Wire

extension CoreThread {
    /// Turns on the optional io_uring and NIC features that the settings ask for.
    func enableRingOptions(on core: inout Core<IORing>) {
        var options = RingOptions()
        options.registeredFiles = settings.io.registeredFiles
        options.receiveBundles = settings.io.receiveBundles
        options.busyPollMicros = settings.io.busyPollMicros
        if settings.io.zeroCopyBytesMin > 0 {
            options.zeroCopyBytesMax = max(1, ZeroCopyBuffers.budget(ringCount: node.coreCount))
        }
        core.ring.enable(options)
        if let buffers = core.ring.zeroCopy {
            core.state.zeroCopy = ZeroCopyReplies(buffers)
            core.state.zeroCopyBytesMin = max(settings.io.zeroCopyBytesMin, ByteBuffer.markableMin)
        }
        guard settings.io.steering != .no else { return }
        let shared = listeners.filter { [.main, .memcached].contains(ListenerIndex(listener: $0.number)) }
        let source = settings.io.steering == .sibling ? cpu.sibling : cpu
        // A thread that is not pinned has no CPU of its own.
        core.ring.steer(shared.map(\.descriptor), from: settings.cpuPinning ? source : nil)
    }
}
