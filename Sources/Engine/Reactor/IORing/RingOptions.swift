/// The optional io_uring features that a ring should use. Each is used only if the kernel has it; `RingFeatures` tells.
package struct RingOptions: Sendable {
    /// Sockets with many sends get a registered descriptor.
    package var registeredFiles = false
    /// One receive may fill several buffers.
    package var receiveBundles = false
    /// A send of several parts with so many bytes is not copied; 0: all are.
    package var zeroCopyBytesMin = 0
    /// How long a wait polls the NIC queues of the ring's sockets before it sleeps; 0: no polling.
    package var busyPollMicros: UInt32 = 0
    /// The kernel leaves a polled queue to the ring and keeps its interrupt masked, if the NIC defers interrupts.
    package var prefersBusyPoll = false

    package init() {}
}
