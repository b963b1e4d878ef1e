import Configuration
import Reactor
import Service

extension CoreThread {
    /// Turns on the optional io_uring and NIC features that the settings ask for.
    func enableOptions(on ring: inout IORing) {
        var options = RingOptions()
        options.registeredFiles = settings.io.registeredFiles
        options.receiveBundles = settings.io.receiveBundles
        options.busyPollMicros = settings.io.busyPollMicros
        options.prefersBusyPoll = settings.io.prefersBusyPoll
        options.zeroCopyBytesMin = settings.io.zeroCopyBytesMin
        ring.enable(options)
        guard settings.io.steering != .no else { return }
        let shared = listeners.filter { [.main, .memcached].contains(ListenerIndex(listener: $0.number)) }
        let source = settings.io.steering == .sibling ? cpu.sibling : cpu
        // A thread that is not pinned has no CPU of its own.
        ring.steer(shared.map(\.descriptor), from: settings.cpuPinning ? source : nil)
    }
}
