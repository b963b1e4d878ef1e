/// What the house asks of its sources. Each rule is a function from sources to complaints in sentences; each has a
/// test over the repository and one that feeds it a bad sample.
enum Rules {
    /// What a feature may import: the layers below it, and so neither Node nor another feature.
    private static let belowFeatures: Set<String> = [
        "Bounds", "CShims", "Wire", "Reactor", "CacheTables", "Keyspace", "Durability", "CommandSpecs",
        "Commands", "Memcached",
        "ReplicationProtocol",
        "ClusterProtocol", "Journal", "TLS", "Access", "Configuration", "Service", "Hooks", "Links",
        "BasicContainers",
        "Logging", "Glibc", "Synchronization",
    ]
    private static let features: Set<String> = [
        "Admin", "Caching", "Cluster", "Compression", "KeyGroups", "MemoryBudget", "Migration", "Persistence",
        "Placement",
        "PubSub",
        "Regions",
        "Replication", "Scripting",
    ]

    /// Who may import whom: the table of the architecture. Modules of the toolchain are listed with their users.
    static let imports: [String: Set<String>] = Dictionary(
        uniqueKeysWithValues: features.map { ($0, belowFeatures) }
    )
    .merging(otherImports) { _, own in own }

    private static let otherImports: [String: Set<String>] = [
        "Compression": belowFeatures.union(["CZstd"]),
        "Scripting": belowFeatures.union(["CLua"]),
        "Node": belowFeatures.union(features).union(["Buffers"]),
        "NodeControl": belowFeatures.union(features).union(["Buffers", "Node"]),
        "NodeProgram": belowFeatures.union(["Admin", "Monitoring", "Node", "NodeControl", "Persistence"]),
        "CacheTables": ["Glibc", "Synchronization", "Wire"],
        "Bounds": ["Glibc"],
        "CommandSpecs": ["CacheTables", "Wire"],
        "Commands": [
            "Bounds", "CacheTables", "CommandSpecs", "Durability", "Glibc", "Keyspace", "Memcached", "Wire",
        ],
        "Durability": ["CShims", "CacheTables", "Keyspace", "Wire"],
        "Keyspace": ["Bounds", "CacheTables", "Glibc", "Memory", "Synchronization"],
        "Memory": ["CShims", "Glibc", "Synchronization"],
        "Reactor": ["BasicContainers", "CShims", "Glibc", "Synchronization"],
        "SimulatedIO": ["Glibc", "Reactor", "Synchronization"],
        "Wire": ["CShims", "Glibc"],
        "ClusterProtocol": ["ReplicationProtocol", "Wire"],
        "Memcached": ["Wire"],
        "ReplicationProtocol": ["Wire"],
        "Access": ["COpenSSL", "CommandSpecs", "Wire"],
        "Configuration": [
            "Access", "CommandSpecs", "Durability", "Glibc", "Keyspace", "Synchronization", "Wire",
        ],
        "Hooks": [
            "CLua", "CShims", "CacheTables", "ClusterProtocol", "CommandSpecs", "Durability", "Glibc",
            "Journal",
            "Keyspace", "Reactor", "Synchronization", "Wire",
        ],
        "Links": ["CShims", "ClusterProtocol", "Glibc", "Hooks", "Reactor", "Synchronization", "Wire"],
        "Buffers": [
            "BasicContainers", "Bounds", "CommandSpecs", "Hooks", "Keyspace", "Reactor", "Synchronization",
            "Wire",
        ],
        "Journal": ["Bounds", "Glibc", "Synchronization", "Wire"],
        "Service": [
            "BasicContainers", "CShims", "CommandSpecs", "Configuration", "Glibc", "Keyspace", "Logging",
            "Reactor", "Synchronization", "TLS",
        ],
        "TLS": ["COpenSSL", "Glibc", "Reactor", "Synchronization", "Wire"],
        "Bench": [
            "BasicContainers", "ClusterAdmin", "Commands", "Configuration", "Glibc", "Histogram", "Reactor",
            "Synchronization", "TLS", "Wire",
        ],
        "Backup": [
            "COpenSSL", "Commands", "Durability", "Glibc", "Keyspace", "Reactor", "ReplicationProtocol",
            "Wire",
        ],
        "ClusterAdmin": [
            "Backup", "Compression", "Configuration", "Etcd", "Glibc", "Reactor", "Service",
            "Synchronization", "TLS", "Wire",
        ],
        "Doctor": ["Configuration", "Reactor", "Service"],
        "Etcd": ["CCurl", "FoundationEssentials", "Reactor", "Wire"],
        "FollowPostgres": [
            "ClusterAdmin", "Glibc", "Logging", "Monitoring", "Reactor", "Service", "Synchronization", "Wire",
        ],
        "Import": [
            "Admin", "Backup", "ClusterAdmin", "Commands", "Configuration", "Durability", "Glibc",
            "Memcached", "Reactor",
            "ReplicationProtocol", "Service", "Synchronization", "TLS", "Wire",
        ],
        "Monitoring": ["CMicroHTTP", "Configuration", "Glibc", "Reactor", "Service", "Wire"],
        "Proxy": [
            "Admin", "CShims", "CacheTables", "ClusterAdmin", "Commands", "Configuration", "Etcd", "Glibc",
            "Hooks", "Keyspace", "Links",
            "Logging",
            "Memcached",
            "Monitoring", "Reactor", "Service", "Synchronization", "TLS", "Wire",
        ],
        "coronet": [
            "ArgumentParser", "Bench", "ClusterAdmin", "Configuration", "Doctor", "Etcd", "Glibc", "Logging",
            "FollowPostgres", "Import", "NodeProgram", "Persistence", "Proxy", "Service", "Synchronization",
            "TLS", "Wire",
        ],
        "CoronetCache": [
            "CoreMetrics", "CoronetClient", "Foundation", "Logging", "NIOCore", "ServiceLifecycle",
            "Synchronization",
        ],
        "CoronetClient": [
            "CoreMetrics", "Logging", "NIOCore", "NIOPosix", "NIOSSL", "ServiceLifecycle", "Synchronization",
            "Tracing",
        ],
    ]

    /// Arrows point down only.
    static func importsStayInBorders(_ sources: [SourceFile]) -> [String] {
        sources.flatMap { file -> [String] in
            guard let allowed = imports[file.module] else {
                return ["\(file.path): module \(file.module) is not in the table of the architecture"]
            }
            return file.code.enumerated().compactMap { index, line in
                guard let imported = importedModule(line) else { return nil }
                return allowed.contains(imported) || imported == file.module
                    ? nil : "\(file.path):\(index + 1): \(file.module) may not import \(imported)"
            }
        }
    }

    /// Coordination is a folder of Node with the borders of a module: it knows neither the rest of Node nor most features.
    static func coordinationStaysApart(_ sources: [SourceFile]) -> [String] {
        let node = sources.filter { $0.module == "Node" }
        let (inside, outside) = (node.filter(isCoordination), node.filter { !isCoordination($0) })
        let foreign = features.subtracting(["Cluster", "Scripting"])
        let types = Set(outside.flatMap(topLevelTypes))
        return inside.flatMap { file in
            file.code.enumerated().flatMap { index, line in
                let imports = importedModule(line).flatMap { foreign.contains($0) ? [$0] : nil } ?? []
                return (imports + words(line).filter(types.contains)).map {
                    "\(file.path):\(index + 1): Coordination may not name \($0)"
                }
            }
        }
    }

    private static func isCoordination(_ file: SourceFile) -> Bool {
        file.pathInModule.hasPrefix("Coordination/")
    }

    private static func topLevelTypes(_ file: SourceFile) -> [String] {
        let introducers: Set = ["struct", "class", "enum", "protocol", "typealias"]
        return file.code.filter { $0.utf8.first != UInt8(ascii: " ") }.compactMap { line in
            let words = words(line)
            return zip(words, words.dropFirst()).first { introducers.contains($0.0) }?.1
        }
    }

    /// The module that a line imports, attributes and single declarations aside.
    private static func importedModule(_ line: String) -> String? {
        let start = line.utf8.drop { $0 == UInt8(ascii: " ") }
        guard ["import ", "@", "public import "].contains(where: { start.starts(with: $0.utf8) }) else {
            return nil
        }
        let words = words(line)
        guard let place = words.firstIndex(of: "import") else { return nil }
        let kinds: Set = ["struct", "class", "enum", "func", "let", "var", "typealias", "protocol"]
        return words[(place + 1)...].first { !kinds.contains($0) }
    }

    /// Where `unsafe` may stand: whole modules, and single files with the reason.
    static let unsafeModules: Set<String> = [
        "Memory", "Reactor", "SimulatedIO", "Keyspace", "TLS", "Scripting",
    ]
    static let unsafeFiles: [String: String] = [
        "Bounds/SmallBounds.swift": "a thread's own pointer, in debug builds",
        "Wire/ByteBuffer.swift": "the one growable buffer under everything that is written",
        "Wire/Slot.swift": "the checksum in C takes an address",
        "Wire/RequestParser/RequestParser+Whole.swift": "loads from a range that has been checked once",
        "CoronetClient/Connections/Exchange.swift": "an unchecked continuation, which a lock hands out once",
        "Access/PasswordHash.swift": "OpenSSL's SHA-256 takes buffers",
        "Configuration/ConfigFiles.swift": "system calls that take paths and buffers",
        "Journal/Segment.swift": "several cores copy to and from ranges of one segment at once",
        "Service/Logging/LogSink.swift": "a pipe's system calls take buffers",
        "Service/Logging/LogFile.swift": "system calls that take paths and buffers",
        "Service/Process/CrashReport.swift": "the crash handler takes C strings",
        "Service/Process/HeapTrimmer.swift": "malloc(3) and free(3) of a block that is never used",
        "Service/Process/Pipe.swift": "pipe(2) fills two integers",
        "Service/Process/Signals.swift": "signal sets are C structs",
        "Service/Process/ServiceManager.swift": "getenv(3), and a datagram from arrays",
        "Hooks/Threads/Semaphore.swift": "a semaphore of the C library must not move",
        "Service/Statistics/ArrivalTime.swift": "getsockopt(2) and clock_getres(2) fill structs",
        "Service/Process/ProcessReport.swift": "getrusage(2), getrlimit(2) and their like fill structs",
        "Cluster/ClusterContext.swift": "open(2) of the lock file",
        "NodeProgram/ConfigCheck.swift": "access(2) takes a path",
        "NodeProgram/NodeListeners.swift": "unlink(2) of the Unix socket",
        "NodeProgram/ProcessUser.swift": "getpwnam(3) returns a struct of the C library",
        "Node/Loop/Core+Flush.swift": "a reply buffer is lent to the ring until its send is over",
        "Persistence/AOF/Writing/AOFState+Write.swift": "a batch is lent to the ring until it is written",
        "Node/Loop/Core+Links.swift": "a link's buffer is lent to the ring until its send is over",
        "Node/Loop/Core+ReplicaSends.swift": "a buffer is lent to the ring until its send is over",
        "Links/SocketAddress.swift": "the shim writes an address into a string",
        "Node/Coordination/Mail/Inbox.swift":
            "a lock-free stack of retained addresses, on a cache line of its own",
        "Node/Coordination/Mail/Envelope.swift": "a cache line that one queue at a time owns",
        "Node/Coordination/Hops/RequestBlock.swift": "requests and their bytes in one block of memory",
        "Node/Coordination/Lending/ShardLoan.swift": "handed from core to core, owned by one at a time",
        "Node/Coordination/Transactions/Watch.swift": "each field belongs to one of two cores",
        "Buffers/ReplyPins.swift": "values and a reply buffer are lent to the ring until their send is over",
        "Hooks/SHA1.swift": "OpenSSL's SHA-1 takes buffers",
        "Buffers/BytesIdentity.swift": "the address of a span, which is only compared",
        "Node/Coordination/Mail/Fence.swift": "read by other cores while it does not change",
        "Node/Coordination/Locks/MultiWrites.swift": "counters on cache lines of their own",
        "Node/CoreState/Features/CoreState+PlacementAdapter.swift":
            "handed from core to core, owned by one at a time",
        "Node/Coordination/Hops/HopBatch.swift": "handed from core to core, owned by one at a time",
        "Node/Coordination/Steps/Part.swift": "handed from core to core, owned by one at a time",
        "Node/Coordination/Steps/Step.swift": "handed from core to core, owned by one at a time",
        "Node/Coordination/Transactions/Transaction.swift": "read by other cores while it does not change",
        "Node/CoreState/Hops/ControlCall.swift": "handed from core to core, owned by one at a time",
        "Caching/Tracking/CoreCaching+TrackReads.swift": "handed from core to core, owned by one at a time",
        "ClusterAdmin/Nodes/NodeConnection.swift": "the resolver and socket calls take structs and buffers",
        "Import/Copiers/Spool.swift": "system calls that take a path and buffers",
        "ClusterAdmin/Local/ChildProcess.swift": "posix_spawn(3) takes structs and C strings",
        "ClusterAdmin/Local/LocalDirectory.swift": "system calls that take paths",
        "ClusterAdmin/Restart/RestartCommand.swift": "posix_spawn(3) takes C strings",
        "Backup/SHA256Sum.swift": "OpenSSL's SHA-256 takes a handle and buffers",
        "ClusterAdmin/Top/TopScreen.swift": "the terminal's system calls take structs and buffers",
        "Monitoring/HTTP/HTTPServer.swift": "libmicrohttpd takes handles, C strings and a callback",
        "FollowPostgres/Database/LibPQ.swift":
            "libpq is loaded with dlopen(3), and takes handles and C strings",
        "Etcd/HTTPSession.swift": "libcurl takes a handle, C strings and a callback",
        "Proxy/Program/ProxyCore.swift": "a buffer is lent to the ring until its send is over",
        "coronet/Memcached/MemcachedCommandLine+Directives.swift": "access(2) and getpwnam(3) take C strings",
        "coronet/Secrets.swift": "the process list shows the C strings of the arguments",
        "coronet/Terminal.swift": "write(2) before there is a log, and in a signal handler",
        "Bench/Generator/GeneratorCore+Send.swift":
            "a lane's batch is lent to the ring until its send is over",
        "Bench/Replay/ReplayCore.swift": "a buffer is lent to the ring until its send is over",
        "Bench/Replay/Recording.swift": "system calls that take a path and buffers",
        "Bench/Program/BenchProgram.swift": "getrlimit(2) fills a struct",
        "Bench/Program/Interrupts.swift": "signal sets are C structs",
        "Bench/Program/Output.swift": "system calls that take paths and buffers",
        "Durability/RDB/LZF.swift": "liblzf takes addresses",
        "Compression/Zstd/Zstd.swift": "libzstd takes handles and addresses",
        "Durability/RDB/CRC64.swift": "the shim of the processor's instruction takes an address",
        "Persistence/Snapshots/Snapshots+Ring.swift": "a chunk is lent to the ring until it is written",
        "Persistence/FileRepair.swift": "system calls that take paths and buffers",
    ]

    static func unsafeStaysInItsRooms(_ sources: [SourceFile]) -> [String] {
        sources.filter {
            !unsafeModules.contains($0.module) && unsafeFiles["\($0.module)/\($0.pathInModule)"] == nil
        }
        .flatMap(unsafePlaces)
        .map { "\($0): unsafe code belongs into Memory, Reactor, Keyspace or a file listed with its reason" }
    }

    private static func unsafePlaces(_ file: SourceFile) -> [String] {
        file.places(of: /\bunsafe\b|@unchecked/, near: ["unsafe", "@unchecked"])
    }

    /// A listed file that needs no `unsafe` any more leaves the list.
    static func unsafeListIsNeeded(_ sources: [SourceFile]) -> [String] {
        unsafeFiles.keys.sorted().filter { listed in
            guard let file = sources.first(where: { "\($0.module)/\($0.pathInModule)" == listed }) else {
                return false
            }
            return unsafePlaces(file).isEmpty
        }.map { "\($0): listed as unsafe, but is not" }
    }

    /// Calls that are not made, with what takes their place.
    private static var banned: [(pattern: Regex<Substring>, near: [String], instead: String)] {
        let unwraps = ["!.", "!)", "!]", "!,", "!;", "![", "!\n", "! "]
        return [
            (/\bimport Foundation\b/, ["import Foundation"], "the standard library or Glibc"),
            (/\bimport Dispatch\b/, ["import Dispatch"], "a core's turn, or a thread for what may block"),
            (/\btry!/, ["try!"], "do/catch, or try? with a reason"),
            (/\bas!/, ["as!"], "as? and a value for the other case"),
            (/[\w\)\]]!(?:[\.\)\],;\[]|\s*$)/, unwraps, "guard let, or a precondition with a sentence"),
            (/\bprint\(/, ["print("], "the logger, or a reply"),
            (/\bfatalError\(/, ["fatalError("], "preconditionFailure with a sentence"),
            (/\bpreconditionFailure\(\)/, ["preconditionFailure()"], "a sentence that says what is broken"),
            (
                /\bDispatchQueue\b|\bTask ?\{|\bawait +[A-Za-z_]/, ["DispatchQueue", "Task", "await "],
                "the core's own loop: the engine has no async"
            ),
            (/\bstrcpy\(|\bsprintf\(/, ["strcpy(", "sprintf("], "Span and ByteBuffer"),
            (/-Ounchecked/, ["-Ounchecked"], "-O: safety is affordable"),
        ]
    }

    /// The client libraries run inside applications, so the rules that match these samples do not hold for them.
    private static let clientModules: Set = ["CoronetClient", "CoronetCache"]
    private static let clientSamples = ["import Foundation", "await reply"]

    static func bannedCallsAreNotMade(_ sources: [SourceFile]) -> [String] {
        let all = banned
        let forClients = all.filter { rule in !clientSamples.contains { $0.contains(rule.pattern) } }
        return sources.flatMap { file in
            (clientModules.contains(file.module) ? forClients : all).flatMap { rule in
                file.places(of: rule.pattern, near: rule.near).map { "\($0): use \(rule.instead) instead" }
            }
        }
    }

    /// Each fraction of a memory limit has a name and a reason in one file.
    static func limitsAreDividedInOnePlace(_ sources: [SourceFile]) -> [String] {
        let modules = features.union(["CacheTables", "Commands", "Keyspace", "Node", "NodeControl"])
        return sources.filter { modules.contains($0.module) && !$0.path.hasSuffix("/Thresholds.swift") }
            // The hit-ratio curve simulates other limits.
            .filter { !$0.pathInModule.hasPrefix("Curve/") }
            .flatMap {
                $0.places(
                    of: /\b(?:limit|limitBytes|maxMemory|maxBytes|memoryLimit|scale) \/ \d/, near: [" / "])
            }
            .map { "\($0): name this fraction in Thresholds.swift" }
    }

    /// Notes to oneself are finished before they are committed. (Split, so that this file is no find.)
    static let leftovers = ["FIX" + "ME", "TO" + "DO", "XX" + "X", "HA" + "CK"]

    static func nothingIsLeftOver(_ sources: [SourceFile]) -> [String] {
        sources.filter { file in leftovers.contains(where: file.text.hasBytes) }.flatMap { file in
            file.text.split(separator: "\n", omittingEmptySubsequences: false).enumerated().compactMap {
                index, line in
                leftovers.first { word in
                    line.ranges(of: word).contains { range in
                        !isLetter(line, before: range.lowerBound) && !isLetter(line, at: range.upperBound)
                    }
                }.map { "\(file.path):\(index + 1): \($0) left over" }
            }
        }
    }

    private static func isLetter(_ line: Substring, before index: Substring.Index) -> Bool {
        index > line.startIndex && line[line.index(before: index)].isLetter
    }

    private static func isLetter(_ line: Substring, at index: Substring.Index) -> Bool {
        index < line.endIndex && line[index].isLetter
    }

    /// Beyond this a file wants to be a folder.
    static let linesMax = 600

    static func filesAreShort(_ sources: [SourceFile]) -> [String] {
        sources.filter { $0.code.count > linesMax }.map {
            "\($0.path): \($0.code.count) lines; \(linesMax) are enough: look for its second verb"
        }
    }

    /// What would take the request path beyond these is a feature, and belongs in a module of its own. Lower them after a deletion.
    static let requestPath: Set = ["Node", "Buffers"]
    static let requestPathLimits = (coreFields: 33, coreExtensions: 70)

    static func requestPathStaysSmall(_ sources: [SourceFile]) -> [String] {
        let files = sources.filter { requestPath.contains($0.module) }
        let fields = files.filter { $0.pathInModule == "CoreState/CoreState.swift" }.flatMap(\.code)
            .count { $0.prefixMatch(of: /\s{4}(package )?(var|let)\s/) != nil }
        let extensions = files.count { $0.code.contains("extension CoreState {") }
        return [
            (fields, requestPathLimits.coreFields, "fields of CoreState"),
            (extensions, requestPathLimits.coreExtensions, "files that extend CoreState"),
        ]
        .filter { $0.0 > $0.1 }.map { "The request path has \($0.0) \($0.2); the limit is \($0.1)" }
    }

    /// A feature names a type of each file in Hooks, or a file of Hooks does that a feature needs.
    static func hooksServeFeatures(_ sources: [SourceFile]) -> [String] {
        var used = Set(sources.filter { features.contains($0.module) }.flatMap(\.code).flatMap(words))
        var unused = sources.filter { $0.module == "Hooks" && !declaredNames($0).isEmpty }
        func isUsed(_ file: SourceFile) -> Bool {
            let types = file.code.compactMap {
                $0.firstMatch(of: /^\S.*\b(?:struct|class|enum|protocol|typealias) (\w+)/)
            }
            return !used.isDisjoint(
                with: types.isEmpty ? declaredNames(file) : Set(types.map { String($0.1) }))
        }
        while let index = unused.firstIndex(where: isUsed) {
            used.formUnion(unused.remove(at: index).code.flatMap(words))
        }
        return unused.map { "\($0.path): no feature uses it, so it belongs to the request path" }
    }

    /// A module's main file opens with what lives there and whose core it is.
    static let mainFiles: [String: String] = ["coronet": "Coronet.swift", "Reactor": "RingDriver.swift"]

    static func modulesIntroduceThemselves(_ sources: [SourceFile]) -> [String] {
        Set(sources.map(\.module)).sorted().compactMap { module in
            let name = mainFiles[module] ?? "\(module).swift"
            guard let file = sources.first(where: { $0.module == module && $0.pathInModule == name }) else {
                return "\(module): there is no \(name) to say what lives there"
            }
            let comment = file.text.split(separator: "\n").prefix { $0.hasPrefix("//") }
            return comment.count >= 2
                ? nil : "\(file.path): should open with two lines or more on what lives there"
        }
    }

    /// A file is needed when another file names something that it declares.
    static func filesAreUsed(_ sources: [SourceFile], by others: [String] = []) -> [String] {
        let words = sources.map { Set(Rules.words($0.joinedCode)) }
        var fileCounts: [String: Int] = [:]
        for word in words.joined() { fileCounts[word, default: 0] += 1 }
        let outside = Set(others.flatMap(Rules.words))
        return sources.compactMap { file in
            let names = declaredNames(file)
            if names.isEmpty || file.joinedCode.hasBytes("@main") { return nil }
            let isUsed = names.contains { outside.contains($0) || fileCounts[$0, default: 0] > 1 }
            return isUsed ? nil : "\(file.path): nothing that it declares is named elsewhere"
        }
    }

    /// The identifiers in a text. By hand: a regular expression takes seconds for a repository in a debug build.
    static func words(_ text: String) -> [String] {
        var (text, words) = (text, [String]())
        // Safe: the indices stay below the count. Iterators and arrays are slow without optimisation.
        text.withUTF8 { bytes in
            unsafe isWordByte.withUnsafeBufferPointer { table in
                guard let base = bytes.baseAddress, let isWord = table.baseAddress else { return }
                let count = bytes.count
                var (start, index) = (0, 0)
                while index <= count {
                    if unsafe index == count || !isWord[Int(base[index])] {
                        if index > start {
                            let word = unsafe UnsafeBufferPointer(start: base + start, count: index - start)
                            words.append(unsafe String(decoding: word, as: UTF8.self))
                        }
                        start = index + 1
                    }
                    index += 1
                }
            }
        }
        return words
    }

    private static let isWordByte: [Bool] = (0..<256).map { byte in
        byte >= 128 || UnicodeScalar(UInt8(byte)).properties.isIDContinue
    }

    /// What a file declares at its top level or as a member; not the names inside its functions.
    private static func declaredNames(_ file: SourceFile) -> Set<String> {
        let introducers: Set = [
            "func", "struct", "class", "enum", "protocol", "typealias", "var", "let", "case",
        ]
        return Set(
            file.code.filter { $0.prefix { $0 == " " }.count <= 4 }.flatMap { line in
                let words = words(line)
                return zip(words, words.dropFirst()).filter { introducers.contains($0.0) }.map(\.1)
            })
    }

    /// Every command: a spec with a summary, a line in the documented replies, and so a test that runs it.
    ///
    /// The specs are read as text, so that this rule needs no module of the house.
    static func commandsAreDocumentedAndTested(_ specs: [SourceFile], replies: [String]) -> [String] {
        let firstWords = Set(
            replies.flatMap { $0.utf8.split { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\"") } }.flatMap
            { line in
                words(String(decoding: line, as: UTF8.self)).prefix(3).map { $0.lowercased() }
            })
        return specs.flatMap { file -> [String] in
            let declarations = file.text.ranges(of: /\bCommandSpec\(\s*\.\w+/)
            return declarations.enumerated().flatMap { index, range -> [String] in
                let end =
                    index + 1 < declarations.count ? declarations[index + 1].lowerBound : file.text.endIndex
                let declaration = file.text[range.lowerBound..<end]
                guard let name = declaration.firstMatch(of: /"([a-z_.]+)"/)?.output.1 else { return [] }
                var complaints: [String] = []
                if !declaration.contains(".summary(") {
                    complaints.append("\(file.path): \(name) has no summary")
                }
                if !words(String(name)).allSatisfy(firstWords.contains) {
                    complaints.append(
                        "\(file.path): \(name) is in no table of replies and in no end-to-end test")
                }
                return complaints
            }
        }
    }
}
