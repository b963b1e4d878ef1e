import Configuration
import Reactor
import Service

extension Surroundings {
    /// Finds out whether a node's rings fit this process's locked memory limit, if that is below their size. Kernels
    /// differ in which parts of a ring they count, and the version number does not tell.
    package mutating func tryRings(for settings: Settings) {
        guard let limit = lockedMemory?.soft, let count = cores(settings),
            limit < UInt64(settings.lockedBytesPerCore * count)
        else { return }
        ringsFit = Self.canOpen(min(count, 1024), settings.ringConfiguration)
    }

    /// Whether `count` rings can be open at the same time.
    private static func canOpen(_ count: Int, _ configuration: RingConfiguration) -> Bool {
        guard count > 0 else { return true }
        do throws(RingError) {
            let ring = try IORing(configuration)
            let othersFit = canOpen(count - 1, configuration)
            _ = consume ring
            return othersFit
        } catch {
            return false
        }
    }
}
