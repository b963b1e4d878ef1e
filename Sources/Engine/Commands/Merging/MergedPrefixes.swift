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
    /// - Parameter refusesDeletions: there is no memory for more tombstones.
    package func refusal(of command: CommandID, _ arguments: borrowing Arguments, refusesDeletions: Bool)
        -> String?
    {
        let write = MergedWrite(command, arguments)
        for index in command.keyIndices(in: arguments) {
            if Shard.isReserved(arguments[index]) {
                return "ERR this key is reserved for the stamps of merged keys"
            }
            guard write == nil || write == .removal && refusesDeletions, contains(arguments[index]) else {
                continue
            }
            if write == .removal {
                return "OOM the node is full of deletions that another region has not confirmed"
            }
            let isItem = command == .mcalter || command == .mcstore
            let name = isItem ? arguments[2].text : CommandTable.spec(of: command).name.uppercased()
            return "ERR \(name) cannot be used on a key under a region-prefix: "
                + "regions merge only strings and counters, as whole values and integer increments"
        }
        return nil
    }
}

/// How a write to a merged key is recorded.
enum MergedWrite {
    case value, removal, increment, expiry, regional

    /// Nil for a command that is refused on merged keys. Of two concurrent values only one survives, so that includes every command
    /// that makes its value from the old one, unless it adds an integer.
    init?(_ command: CommandID, _ arguments: borrowing Arguments) {
        switch command {
        case .incr, .incrby, .decr, .decrby: self = .increment
        case .increx where !IncrexOptions.addsFloat(arguments): self = .increment
        case .expire, .expireat, .pexpire, .pexpireat, .persist, .getex: self = .expiry
        case .del, .unlink, .getdel: self = .removal
        // A comparison that fails changes nothing, here or elsewhere.
        case .delex: self = arguments.count == 2 ? .removal : .value
        case .set, .setex, .psetex, .setnx, .getset, .mset, .cas, .delifeq: self = .value
        // Another region could not invalidate a value with tags.
        case .leaseSet where Leases.tagsIndex(in: arguments) == nil: self = .value
        case .leaseExtend, .leaseRelease: self = .regional
        // It changes nothing, and ends the key's lease.
        case .setrange where arguments.count == 4 && arguments[3].isEmpty: self = .regional
        case .mcalter, .mcstore: self.init(item: command, arguments)
        default: return nil
        }
    }

    private init?(item command: CommandID, _ arguments: borrowing Arguments) {
        // A malformed request is answered by its command, and changes nothing.
        guard let verb = ItemVerb(arguments[2]),
            let request = try? ItemRequest(verb, options: arguments.count > 3 ? arguments[3] : RawSpan())
        else {
            self = .regional
            return
        }
        switch request.mode {
        // Concurrent decrements could take the sum below zero, where a Memcached counter stops.
        case .append, .prepend, .decr: return nil
        case .incr: self = .increment
        case .delete, .md: self = .removal
        case _ where command == .mcstore: self = .value
        // A store that has found no memory removes the old value. A touch must not make a value newer than another region's DEL.
        default: self = arguments.storesItem ? .removal : .expiry
        }
    }
}
