import BasicContainers
import Buffers
import Commands
import Hooks
import Keyspace
import Wire

/// The `Run` that a core is collecting: it divides each command among the owners of its keys. Lives on that core.
///
/// For each member, `accepts` comes first, then `add` for each of its commands, and then `endMember`.
struct OpenRun: ~Copyable {
    /// A larger member shares its run with nobody.
    static var memberBytesMax: Int { 8 << 10 }
    /// A run holds all its keys at once, so it is short.
    private static var commandsMax: Int { 128 }
    private static var bytesMax: Int { 32 << 10 }
    private static var pooledMax: Int { 64 }

    /// Whose commands are being added.
    struct Sender {
        let client: ClientID
        let version: RESPVersion
        let account: OutputAccount?
        var form = Run.Member.Form.command
    }

    private var contents = Run.Contents()
    /// By part. Those beyond `cores` are empty.
    private var shares = UniqueArray<HopBatch.Body>()
    private var cores = UniqueArray<CoreID>()
    /// By core: its part plus one, or 0.
    private var partOfCore = UniqueArray<UInt16>()
    /// The keys of the commands that are not stored first.
    private var laterKeys = KeyFilter()
    private var (byteCount, memberStart) = (0, 0)
    private var pool: [Run] = []

    init() {}

    var isEmpty: Bool { contents.members.isEmpty }
    var isWrite: Bool { contents.isWrite }

    /// Whether a member may join. If not, `take` comes first.
    /// - Parameter mustBeFirst: no command that is here may touch its keys, except those that are stored first.
    func accepts(_ keys: [LockKey], isReplayed: Bool, mustBeFirst: @autoclosure () -> Bool) -> Bool {
        isEmpty
            || contents.isReplayed == isReplayed && contents.shareCounts.count < Self.commandsMax
                && byteCount < Self.bytesMax && !(laterKeys.overlaps(keys) && mustBeFirst())
    }

    /// Adds a command that one core runs whole.
    mutating func add(
        _ call: borrowing Call, keys: Span<LockKey>, to core: CoreID, from sender: Sender, isTracked: Bool
    ) {
        let part = part(of: core)
        let asker: Asker =
            sender.form == .repeatedRead
            ? .share(sender.client, slowCycles: 0, command: -1, isFirst: false)
            : .connection(sender.client, ticket: 0)
        shares[part].append(call, from: asker, version: sender.version)
        for index in keys.indices { shares[part].lockKeys.append(keys[index]) }
        endShare(of: part, sender.account, isTracked: isTracked, isStoredFirst: false)
        laterKeys.insert(keys)
        endCommand(call, shareCount: 0, kind: .mixed)
    }

    /// Adds a command that divides by key, as `split` says.
    mutating func add(
        _ call: borrowing Call, keys: Span<LockKey>, _ split: borrowing KeySplit, _ profile: CommandProfile,
        from sender: Sender, isTracked: Bool
    ) {
        let (number, first) = (Int32(contents.divided.requests.count), contents.partOfShare.count)
        let isStoredFirst = call.command == .mset && !call.flags.contains(.replays)
        let step = Int(profile.keys.step)
        for share in split.cores.indices {
            let part = part(of: split.cores[share])
            let key = keys[Int(UInt32(split.firstKeyIndex(of: share) - 1) / UInt32(step))]
            let isFirst = share == 0 && sender.form != .repeatedRead
            shares[part].append(
                call, part: share, of: split, step: step, hash: KeyHash(rawValue: key.hash),
                from: .share(sender.client, slowCycles: 0, command: number, isFirst: isFirst),
                version: sender.version)
            endShare(
                of: part, isStoredFirst ? nil : sender.account, isTracked: isTracked,
                isStoredFirst: isStoredFirst)
        }
        for key in keys.indices {
            shares[Int(contents.partOfShare[first + Int(split.partOfKey[key])])].lockKeys.append(keys[key])
        }
        if profile.route.merge == .gather { contents.shareOfKey += split.partOfKey }
        contents.divided.append(call, from: .nobody, version: sender.version)
        if isStoredFirst { contents.storesFirst = true } else { laterKeys.insert(keys) }
        let isPlainWrite =
            sender.form == .command && profile.flags.contains(.write) && !call.flags.contains(.replays)
        endCommand(
            call, shareCount: split.cores.count,
            kind: !isPlainWrite ? .mixed : isStoredFirst ? .stores : .deletes)
    }

    /// Takes over the commands of a transaction that one core runs whole, without a copy. The run must be empty.
    mutating func adopt(_ commands: inout HopBatch.Body, for core: CoreID, account: OutputAccount?) {
        precondition(isEmpty, "a run takes over only its first commands")
        let (part, count) = (part(of: core), commands.requests.count)
        contents.isReplayed = commands.requests[0].flags.contains(.replays)
        commands.charge(last: count, to: account)
        swap(&shares[part], &commands)
        for _ in 0..<count {
            contents.shareCounts.append(0)
            contents.partOfShare.append(0)
        }
        contents.kind = .mixed
    }

    /// The core takes part even if it has no share: keys are watched there.
    mutating func involve(_ core: CoreID) { _ = part(of: core) }

    mutating func endMember(_ sender: Sender, ticket: UInt32, isWrite: Bool) {
        contents.members.append(
            Run.Member(
                client: (sender.client, ticket, sender.version), form: sender.form, isWrite: isWrite,
                commandCount: contents.shareCounts.count - memberStart))
        memberStart = contents.shareCounts.count
        if isWrite { contents.isWrite = true }
    }

    /// Ends the run; nil if there is none.
    mutating func take(_ outbox: inout Outbox) -> (run: Run, parts: [Part])? {
        guard !isEmpty else { return nil }
        let run = pool.popLast() ?? Run()
        swap(&run.contents, &contents)
        var parts: [Part] = []
        parts.reserveCapacity(cores.count)
        for part in cores.indices {
            let (core, batch) = (cores[part], outbox.emptyBatch())
            swap(&batch.body, &shares[part])
            parts.append(Part(core: core, keyIndices: nil, commands: batch))
            partOfCore[core.index] = 0
        }
        cores.removeAll(keepingCapacity: true)
        laterKeys.removeAll()
        (byteCount, memberStart) = (0, 0)
        return (run, parts)
    }

    /// A run has been answered.
    mutating func recycle(_ run: Run) {
        run.contents.reset()
        run.transaction = nil
        if !run.refused.isEmpty { run.refused = [] }
        if pool.count < Self.pooledMax, run.contents.divided.capacity <= 4 * Self.bytesMax {
            pool.append(run)
        }
    }

    @inline(__always)
    private mutating func part(of core: CoreID) -> Int {
        while partOfCore.count <= core.index { partOfCore.append(0) }
        if partOfCore[core.index] == 0 {
            cores.append(core)
            partOfCore[core.index] = UInt16(cores.count)
            if shares.count < cores.count { shares.append(HopBatch.Body()) }
        }
        return Int(partOfCore[core.index]) - 1
    }

    @inline(__always)
    private mutating func endShare(
        of part: Int, _ account: OutputAccount?, isTracked: Bool, isStoredFirst: Bool
    ) {
        let last = shares[part].requests.count - 1
        shares[part].requests[last].joinRun(isTracked: isTracked, isStoredFirst: isStoredFirst)
        if account != nil { shares[part].charge(to: account) }
        contents.partOfShare.append(UInt16(part))
    }

    @inline(__always)
    private mutating func endCommand(_ call: borrowing Call, shareCount: Int, kind: Run.Kind) {
        contents.shareCounts.append(UInt16(shareCount))
        contents.kind = contents.kind ?? kind == kind ? kind : .mixed
        contents.isReplayed = call.flags.contains(.replays)
        byteCount += call.arguments.bytes.byteCount
    }
}

extension HopRequest {
    fileprivate mutating func joinRun(isTracked: Bool, isStoredFirst: Bool) {
        flags.insert(.holdsKeys)
        (self.isTracked, isServedApart) = (isTracked, isStoredFirst)
    }
}
