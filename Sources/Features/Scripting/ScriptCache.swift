import Hooks
import Synchronization

/// The node's scripts by their SHA-1. Shared; cores look into it through a `ScriptCache.View`.
///
/// Bound: scripts that only EVAL has brought are dropped, the older half at once, beyond `evaluatedMax` or
/// `evaluatedBytesMax`. Those of SCRIPT LOAD stay, and more than `bytesMax` are refused. Scripts count toward `maxmemory` and
/// cannot be evicted, so both byte limits are lower under it.
package final class ScriptCache: Sendable {
    package static var evaluatedMax: Int { 10_000 }
    static var evaluatedBytesMax: Int { 128 << 20 }
    static var bytesMax: Int { 512 << 20 }

    private struct Contents {
        var scripts: [SHA1: (script: Script, isLoaded: Bool)] = [:]
        /// Those that EVAL has brought, oldest first. SCRIPT LOAD may have named some since.
        var evaluated: [(digest: SHA1, bytes: Int)] = []
        var evaluatedBytes = 0
        /// Those of `evaluated` that SCRIPT EXISTS has named. Each is spared once, since a transaction may be about to call it.
        var confirmed: Set<SHA1> = []
        var bytes = 0
        /// The part of `bytes` that is never dropped.
        var loadedBytes = 0
        var evictedCount = 0

        mutating func dropOlderHalf() {
            let count = (evaluated.count + 1) / 2
            for old in evaluated[..<count] {
                if confirmed.remove(old.digest) != nil {
                    evaluated.append(old)
                    continue
                }
                evaluatedBytes -= old.bytes
                guard scripts[old.digest]?.isLoaded == false else { continue }
                scripts[old.digest] = nil
                bytes -= old.bytes
                evictedCount += 1
            }
            evaluated.removeFirst(count)
        }
    }

    private let contents = Mutex(Contents())
    private let removals = Atomic<UInt64>(0)

    package init() {}

    /// Changes whenever scripts are removed.
    package var epoch: UInt64 { removals.load(ordering: .acquiring) }

    package var size: (count: Int, bytes: Int) { contents.withLock { ($0.scripts.count, $0.bytes) } }

    /// Scripts of EVAL that have been dropped to make room.
    package var evictedCount: Int { contents.withLock { $0.evictedCount } }

    package func find(_ digest: SHA1) -> Script? { contents.withLock { $0.scripts[digest]?.script } }

    /// For SCRIPT EXISTS.
    func confirm(_ digest: SHA1) -> Bool {
        contents.withLock { contents in
            guard let known = contents.scripts[digest] else { return false }
            if !known.isLoaded { contents.confirmed.insert(digest) }
            return true
        }
    }

    /// - Parameter isLoaded: whether SCRIPT LOAD brings it.
    /// - Parameter maxMemory: the node's `maxmemory`; 0 if it has none.
    package func add(_ script: Script, as digest: SHA1, isLoaded: Bool, maxMemory: Int = 0)
        throws(ScriptError)
    {
        let memory = maxMemory > 0 ? maxMemory : .max
        let bytesMax = min(Self.bytesMax, max(4 << 20, memory / 8))
        let evaluatedBytesMax = min(Self.evaluatedBytesMax, max(1 << 20, memory / 32))
        let bytes = script.source.text.count + 256
        let fits = contents.withLock { contents in
            let known = contents.scripts[digest]
            if let known, known.isLoaded || !isLoaded { return true }
            if isLoaded {
                guard contents.loadedBytes + bytes <= bytesMax else { return false }
                contents.loadedBytes += bytes
            } else {
                while contents.evaluated.count >= Self.evaluatedMax
                    || contents.evaluatedBytes > evaluatedBytesMax
                {
                    contents.dropOlderHalf()
                    removals.add(1, ordering: .releasing)
                }
                contents.evaluated.append((digest, bytes))
                contents.evaluatedBytes += bytes
            }
            contents.scripts[digest] = (known?.script ?? script, isLoaded)
            if known == nil { contents.bytes += bytes }
            return true
        }
        if !fits {
            throw ScriptError("OOM the script cache holds \(bytesMax >> 20) MiB; empty it with SCRIPT FLUSH")
        }
    }

    package func flush() {
        contents.withLock {
            $0 = Contents()
            removals.add(1, ordering: .releasing)
        }
    }

    /// One core's copy of the entries that it has used, so that EVALSHA takes no lock.
    package struct View {
        private var scripts: [SHA1: Script] = [:]
        private var epoch: UInt64 = 0

        package init() {}

        /// Empties the copy if the cache has lost scripts since it was filled.
        package mutating func forgetRemoved(from cache: ScriptCache) {
            let latest = cache.epoch
            if epoch != latest { (scripts, epoch) = ([:], latest) }
        }

        package mutating func find(_ digest: SHA1, in cache: ScriptCache) -> Script? {
            forgetRemoved(from: cache)
            if let script = scripts[digest] { return script }
            let script = cache.find(digest)
            scripts[digest] = script
            return script
        }
    }
}
