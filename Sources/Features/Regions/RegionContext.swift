import Commands
import Configuration
import Hooks
import Reactor
import Synchronization
import Wire

/// What the cores of a node in a region share. Requests read their own core's `RegionView` instead of `state`.
package final class RegionContext: Sendable {
    package struct Failure: Error {
        package let message: String
    }

    /// What the first core publishes for INFO.
    struct State {
        var role: RegionRole
        var isStarting: Bool
        var inbox = RegionInbox()
        var links: [RegionLinkStatus] = []
        /// The journal position that `links` accounts for.
        var position: Int64 = 0
    }

    static let peersMax = 16

    let identity: RegionIdentity
    let seeds: [String: [NodeAddress]]
    /// Holds the role once a promotion has changed it.
    let path: String
    let disk: any Disk
    /// Writes the role file and nothing else: a demoted region takes writes until that is done.
    package let fileThread = DiskThread(HoldPoint("region-file", diskTask: "save the region's role"))
    /// What every core begins with.
    let firstView: RegionView
    let state: Mutex<State>
    let deliveries = Deliveries()
    /// The sum of the cores' `TombstonePurge.keptBytes`.
    let tombstoneBytes = Atomic<Int>(0)
    /// Counts the times that the node's data may have been replaced, so that peers send theirs again.
    let history = Atomic<Int>(0)

    /// Nil without the `region` directive.
    package static func open(_ settings: Settings, disk: any Disk = SystemDisk()) throws(Failure)
        -> RegionContext?
    {
        let region = settings.region
        guard !region.name.isEmpty else {
            if region.peerWords.isEmpty, region.prefixes.isEmpty, region.isActive { return nil }
            throw Failure(message: "region-peer, region-prefix and region-mode need the region directive")
        }
        let path = "\(settings.folder)/region-\(settings.port == 0 ? settings.tls.port : settings.port).state"
        let role =
            try role(at: path, on: disk) ?? RegionRole(epoch: 0, active: region.isActive ? region.name : nil)
        return RegionContext(region, seeds: try seeds(in: region), role: role, path: path, disk: disk)
    }

    private init(
        _ region: RegionSettings, seeds: [String: [NodeAddress]], role: RegionRole, path: String,
        disk: any Disk
    ) {
        (self.seeds, self.path, self.disk) = (seeds, path, disk)
        identity = RegionIdentity(
            name: region.name, peers: seeds.keys.sorted(), prefixes: region.prefixes,
            skewMillisMax: region.skewMillisMax)
        firstView = RegionView(role: role, isStarting: region.prefixes.isEmpty && !seeds.isEmpty)
        state = Mutex(State(role: role, isStarting: firstView.isStarting))
    }

    private static func seeds(in region: RegionSettings) throws(Failure) -> [String: [NodeAddress]] {
        let words = region.peerWords
        guard words.count % 3 == 0 else {
            throw Failure(message: "region-peer takes a name, a host and a port")
        }
        var seeds: [String: [NodeAddress]] = [:]
        for index in stride(from: 0, to: words.count, by: 3) {
            guard let port = UInt16(words[index + 2]), port > 0 else {
                throw Failure(message: "region-peer \(words[index]): \(words[index + 2]) is not a port")
            }
            seeds[words[index], default: []].append(NodeAddress(host: words[index + 1], port: port))
        }
        for name in [region.name] + seeds.keys where !RegionRole.isName(name) {
            throw Failure(message: "region name '\(name)': use up to 64 letters, digits, '-', '_' and '.'")
        }
        guard seeds[region.name] == nil else {
            throw Failure(message: "region-peer \(region.name) has the name of this node's own region")
        }
        guard seeds.count <= peersMax else {
            throw Failure(message: "a region has at most \(peersMax) peers")
        }
        return seeds
    }

    private static func role(at path: String, on disk: any Disk) throws(Failure) -> RegionRole? {
        let bytes: [UInt8]
        do {
            bytes = try disk.read(path, from: 0, count: min(1024, try disk.size(path)))
        } catch {
            guard error == .notFound else { throw Failure(message: "cannot read \(path): \(error)") }
            return nil
        }
        guard let role = RegionRole(file: String(decoding: bytes, as: UTF8.self)) else {
            throw Failure(
                message: "\(path) is damaged; delete it, and set region-mode to what this region is now")
        }
        return role
    }
}
