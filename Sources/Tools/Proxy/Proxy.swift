// `coronet proxy`. Each thread has a ring (`ProxyCore`) and a `Router`, which owns that thread's client and backend
// connections and does no I/O itself. Threads share only `ProxyContext`, where `Discovery` puts the slot map.

import Admin
import ClusterAdmin
import Etcd
import Links
import Reactor
import Synchronization
import TLS
import Wire

package struct ProxyOptions: Sendable {
    /// 0: only `tlsPort`.
    package var port: UInt16 = 0
    package var tlsPort: UInt16?
    package var isMemcachedTLS = false
    package var clientTLS: TLSOptions?
    package var nodeTLS: TLSOptions?
    package var memcachedPort: UInt16?
    /// A Unix socket for Memcached clients, and its mode if the umask is not to decide.
    package var memcachedSocket: String?
    package var memcachedSocketMode: UInt32?
    package var metricsPort: UInt16?
    package var bind: [String] = []
    package var seeds: [NodeAddress] = []
    package var etcd: EtcdOptions?
    /// Nil for one unpinned thread.
    package var cpus: [Int]?
    /// The user that reads the topology; nil for the default user.
    package var user: String?
    /// At the start. With one, clients must log in.
    package var password: String?
    /// Read again at SIGHUP.
    package var passwordFile: String?
    package var readsFromReplicas = false
    package var copiesHotKeys = false
    package var splitsTransactions = false
    package var splitsWatchedTransactions = false
    package var continuesAfterSelect = false
    package var missAfterMillis: Int?
    /// Twice the default `cluster-node-timeout`, which covers a failover.
    package var timeoutSeconds = 30
    /// Negative for no slow log.
    package var slowMicros = 10000
    package var clientsMax = 10000
    package var clientBytesMax = 256 << 20
    package var totalBytesMax = 1024 << 20
    package var version = ""

    package init() {}
}

/// What the threads of a proxy share.
final class ProxyContext: Sendable {
    let options: ProxyOptions
    let tls: ProxyTLS
    let login: NodeLogin
    /// Endpoints that have refused the TLS handshake.
    let refusals = Mutex(Refusals<NodeAddress>())
    let resolver = NameResolver()
    let scripts = ScriptTexts()
    let map = Mutex(SlotMap())
    let mapVersion = Atomic(0)
    /// A request was redirected or held, so the map may be out of date.
    let wantsRefresh = Atomic(false)
    /// Every node has `protected-mode no`.
    let isUnprotected = Atomic(false)
    let startedAt = SystemClock.monotonic
    let isServing = Atomic(false)
    let isStopping = Atomic(false)
    let failure = Mutex<String?>(nil)
    /// The clients of all threads, by ID.
    let directory = Mutex<[Int: ClientRecord]>([:])
    let traffic = Mutex(TrafficTotals())
    let slowLog = Mutex((entries: SlowLog(), nextID: UInt64(0)))
    let runID = (0..<40).map { _ in String(Int.random(in: 0..<16), radix: 16) }.joined()

    let clientCount = Atomic(0)
    /// The sockets of all threads' clients and backends, and how many files the process may open.
    let socketCount = Atomic(0)
    let fileLimit = Atomic(Int.max)
    let connectionsReceived = Atomic(0)
    let commandsProcessed = Atomic(0)
    let redirects = Atomic(0)
    let heldRequests = Atomic(0)
    let waitingReads = Atomic(0)
    let clientBufferBytes = Atomic(0)
    let evictedClients = Atomic(0)
    let overloadedThreads = Atomic(0)
    let overloads = Atomic(0)
    let forcedMisses = Atomic(0)
    let replicaFailures = Atomic(0)
    let hotKeyCount = Atomic(0)
    let hotKeyHits = Atomic(0)
    let writeVersions: WriteVersions?

    init(_ options: ProxyOptions, tls: ProxyTLS = ProxyTLS()) {
        self.options = options
        login = NodeLogin(
            user: options.user, password: options.password, passwordFile: options.passwordFile, tls: tls.nodes
        )
        writeVersions = options.copiesHotKeys ? WriteVersions() : nil
        self.tls = tls
    }

    func publish(_ new: SlotMap) {
        traffic.withLock { $0.follow(members: new.topology.nodes.map(\.id)) }
        map.withLock { $0 = new }
        mapVersion.add(1, ordering: .releasing)
    }
}
