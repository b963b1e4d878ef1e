import Keyspace
import Memcached
import Wire

/// The keys that active regions merge (`region-prefix`).
package struct MergedPrefixes: Equatable, Sendable {
    private let prefixes: [[UInt8]]

    package init(_ prefixes: [String]) { self.prefixes = prefixes.map { Array($0.utf8) } }

    package var isEmpty: Bool { prefixes.isEmpty }

    package func contains(_ key: RawSpan) -> Bool {
        for prefix in prefixes where prefix.count <= key.byteCount {
            if key.extracting(0..<prefix.count).isEqual(to: prefix.span.raw) { return !Shard.isReserved(key) }
        }
        return false
    }

    /// The error for a client's write that cannot be merged.
    package func refusal(of command: CommandID, _ arguments: borrowing Arguments) -> String? {
        let write = MergedWrite(command, arguments)
        for index in command.keyIndices(in: arguments) {
            if Shard.isReserved(arguments[index]) {
                return "ERR this key is reserved for the stamps of merged keys"
            }
            guard write == nil, contains(arguments[index]) else { continue }
            return
                "ERR \(CommandTable.spec(of: command).name.uppercased()) cannot be used on a key under a region-prefix: "
                + "regions merge only strings and counters"
        }
        return nil
    }
}

/// How a write to a merged key is recorded.
enum MergedWrite {
    case value, removal, increment, expiry, regional

    /// Nil for a command that is refused on merged keys.
    init?(_ command: CommandID, _ arguments: borrowing Arguments) {
        switch command {
        case .incr, .incrby, .decr, .decrby: self = .increment
        case .increx: self = IncrexOptions.addsFloat(arguments) ? .value : .increment
        case .expire, .expireat, .pexpire, .pexpireat, .persist, .getex: self = .expiry
        case .del, .unlink, .getdel: self = .removal
        // A comparison that fails changes nothing, here or elsewhere.
        case .delex: self = arguments.count == 2 ? .removal : .value
        case .delifeq: self = .value
        case .set, .setex, .psetex, .setnx, .getset, .mset, .append, .setrange, .setbit, .bitfield,
            .incrbyfloat, .cas,
            .mcstore:
            self = .value
        case .leaseSet:
            // Another region could not invalidate it.
            guard Leases.tagsIndex(in: arguments) == nil else { return nil }
            self = .value
        // Touching a value must not make it newer than another region's DEL.
        case .mcalter where arguments.countsItem: self = .value
        case .mcalter:
            let isRefusedStore = arguments.storesItem
            self =
                isRefusedStore || arguments[2].spells("delete") || arguments[2].spells("md")
                ? .removal : .expiry
        case .leaseExtend, .leaseRelease: self = .regional
        default: return nil
        }
    }
}
