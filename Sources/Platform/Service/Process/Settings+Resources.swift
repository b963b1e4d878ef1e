import Configuration
import Keyspace
import Reactor

// What the settings need of the machine: rings, address space and descriptors.
extension Settings {
    /// Connections that the metrics port takes on each address.
    package static let metricsConnectionsMax: UInt32 = 128

    /// `io-backend`.
    package var ioBackend: IOBackend { IOBackend(rawValue: ioBackendName) ?? .auto }

    /// The sizes of a core's ring.
    package var ringConfiguration: RingConfiguration {
        var configuration = RingConfiguration()
        configuration.submissionEntries = Int(ringEntries)
        configuration.completionEntries = max(configuration.completionEntries, Int(ringEntries) * 4)
        configuration.bufferCount = Int(receiveBuffers)
        configuration.bufferSize = Int(receiveBufferBytes)
        return configuration
    }

    /// The same on a node of so many cores. Receive buffers become resident in turn, so many cores begin with few each.
    package func ringConfiguration(coreCount: Int) -> RingConfiguration {
        var configuration = ringConfiguration
        configuration.bufferCountMin = min(configuration.bufferCountMin, max(4, 128 / coreCount))
        return configuration
    }

    /// How a core's shard is made.
    package func shardConfiguration(seed: (UInt64, UInt64), coreCount: Int, cpu: CPU) -> ShardConfiguration {
        var configuration = ShardConfiguration(
            hashSeed: seed, startMicros: UInt64(SystemClock.wallNanos / 1000))
        configuration.databaseCount = databases
        configuration.hugePages = hugePages
        configuration.numaNode = numa && cpuPinning ? cpu.numaNode : nil
        configuration.arenaBytes = Int(reservedBytes(coreCount: coreCount))
        configuration.limitBytes = Int(shardBytesMax(coreCount: coreCount))
        return configuration
    }

    /// What each core's shard may hold. When the sizes of values change, evicting the old ones leaves gaps that are too short for the new,
    /// so it needs about twice its part of `maxmemory`. Larger handles round each key up further, so by default it has the smallest that
    /// reach so far. It gets all that they reach, less what a start may need.
    package func shardBytesMax(coreCount: Int) -> UInt64 {
        if shardReserveBytes > 0 { return max(shardReserveBytes, 1 << 20) }
        let most: UInt64 = 256 << 30
        let share = min(most, maxMemoryBytes / UInt64(coreCount))
        let reach = [32 << 30, 64 << 30, 128 << 30].first { $0 >= 2 * share } ?? most
        return min(max(reach / 16 * 15, share / 2 * 3), most)
    }

    /// Address space that each core reserves for its shard; it costs nothing until it is used. Twice what the shard may hold, as
    /// far as its handles reach: what is loaded at a start may lie less densely than it did.
    package func reservedBytes(coreCount: Int) -> UInt64 {
        let most = shardBytesMax(coreCount: coreCount)
        var reach: UInt64 = 32 << 30
        while reach < most { reach *= 2 }
        return min(2 * most, reach)
    }

    /// What the kernel counts as locked memory for each core's ring.
    package var lockedBytesPerCore: Int { ringConfiguration.lockedBytes }

    /// Files that a node of so many cores opens when all its clients are there.
    package func descriptorsNeeded(coreCount: Int) -> UInt {
        // Two bus links for each of 128 peers; more take what clients leave.
        UInt(maxClients) + ProcessReport.descriptorsReserved(coreCount: coreCount) + (cluster.isOn ? 256 : 0)
            + (monitoring.metricsPort == 0 ? 0 : UInt(bind.count) * UInt(Self.metricsConnectionsMax + 8))
    }
}
