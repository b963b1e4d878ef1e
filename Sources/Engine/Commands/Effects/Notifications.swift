import Keyspace
import Memcached
import Wire

extension Call {
    /// The classes of the events that a write may cause. Only the most common writes are told apart.
    package var eventClasses: KeyEventClasses {
        let ofAnyWrite = KeyEventClasses.replacements.union(.new)
        return switch command {
        case .set where arguments.count == 3: ofAnyWrite.union(.string)
        case .mset, .setnx, .incr, .incrby, .decr, .decrby, .append: ofAnyWrite.union(.string)
        case .set, .setex, .psetex: ofAnyWrite.union([.string, .generic])
        case .lpush, .rpush: ofAnyWrite.union(.list)
        case .sadd: ofAnyWrite.union(.set)
        case .zadd, .zincrby: ofAnyWrite.union(.sortedSet)
        case .del, .unlink, .expire, .pexpire: .generic
        default: .ofWrites
        }
    }
}

// Which keyspace notifications a write causes, under Redis's event names.
extension Shard {
    /// After a call that has changed this shard. DEL and the commands that go through `MultiKey.apply` notify key by key.
    @inline(never)
    package mutating func notifyWrite(_ call: borrowing Call) {
        switch call.command {
        case .set, .setex, .psetex, .setnx, .getset, .cas:
            notify("set", .string, call)
            if Self.setsExpiry(call) { notify("expire", .generic, call) }
        case .mset:
            for index in stride(from: 1, to: call.arguments.count, by: 2) {
                notify("set", .string, call, key: index)
            }
        case .incr, .decr, .incrby, .decrby: notify("incrby", .string, call)
        case .incrbyfloat: notify("incrbyfloat", .string, call)
        case .append: notify("append", .string, call)
        case .setrange: notify("setrange", .string, call)
        case .setbit, .bitfield: notify("setbit", .string, call)
        case .expire, .expireat, .pexpire, .pexpireat, .persist, .getex, .getdel:
            guard let id = locate(call.key, call.hash, in: call.database) else {
                return notify("del", .generic, call)
            }
            notify(expiry(of: id) == nil ? "persist" : "expire", .generic, call)
        case .restore, .restoreAsking:
            notify(locate(call.key, call.hash, in: call.database) == nil ? "del" : "restore", .generic, call)
        case .rename, .renamenx:
            notify("new", .new, call, key: 2)
            notify("rename_from", .generic, call)
            notify("rename_to", .generic, call, key: 2)
        case .mcalter, .mcstore: notifyItem(call)
        case .move:
            let target = Int(Decimal.parse(call.arguments[2]) ?? 0)
            notify("new", .new, key: call.key, in: target)
            notify("move_from", .generic, call)
            notify("move_to", .generic, key: call.key, in: target)
        default: break
        }
    }

    /// A Memcached write is reported as the Redis command closest to it.
    private mutating func notifyItem(_ call: borrowing Call) {
        guard let request = try? ItemOperation(call).request else { return }
        guard let id = locate(call.key, call.hash, in: call.database) else {
            return notify("del", .generic, call)
        }
        let isPlaceholder = request.has("N") && tag(of: id).contains(.leased) && value(of: id).isEmpty
        switch request.mode {
        case .incr, .decr: notify("incrby", .string, call)
        case .append, .prepend: notify("append", .string, call)
        case .touch, .gat, .gats, .mg:
            if isPlaceholder { fallthrough }
            notify(expiry(of: id) == nil ? "persist" : "expire", .generic, call)
        default:
            notify("set", .string, call)
            if expiry(of: id) != nil { notify("expire", .generic, call) }
        }
    }

    /// After one write of a call over several keys.
    mutating func notify(_ write: KeyWrite, of call: borrowing Call) {
        guard !eventClasses.isEmpty else { return }
        let event: (name: StaticString, kind: KeyEventClasses) =
            switch write.change {
            case .remove: (call.command.isRename ? "rename_from" : "del", .generic)
            case .store where call.command.isRename: ("rename_to", .generic)
            case .store where call.command == .copy: ("copy_to", .generic)
            case .store: ("set", .string)
            }
        notify(event.name, event.kind, key: call.arguments[write.keyIndex], in: write.database.number)
    }

    /// Before one write of a call over several keys.
    mutating func noteType(before write: KeyWrite, of call: borrowing Call) {
        noteType(ofKey: write.keyIndex, in: write.database, of: call)
    }

    mutating func noteType(ofKey index: Int, in database: DatabaseIndex, of call: borrowing Call) {
        guard observation.notesTypes else { return }
        observation.formerKinds = [:]
        noteType(of: call.arguments[index], in: database, at: call.now)
    }

    /// An event on the call's hash, and on the fields at these argument indices.
    @inline(__always)
    mutating func notify(_ name: StaticString, fields: some Sequence<Int>, _ call: borrowing Call) {
        guard notifiesFields else { return notify(name, .hash, call) }
        var names: [[UInt8]] = []
        for index in fields { names.append(call.arguments[index].copied()) }
        notify(name, fields: names, key: call.key, in: call.database.number)
    }

    /// An event on the key at an argument index.
    @inline(__always)
    mutating func notify(
        _ name: StaticString, _ kind: KeyEventClasses, _ call: borrowing Call, key index: Int = 1
    ) {
        notify(name, kind, key: call.arguments[index], in: call.database.number)
    }

    private static func setsExpiry(_ call: borrowing Call) -> Bool {
        if call.command == .setex || call.command == .psetex { return true }
        for index in stride(from: call.command == .cas ? 4 : 3, to: call.arguments.count - 1, by: 1) {
            let word = call.arguments[index]
            if word.spells("ex") || word.spells("px") || word.spells("exat") || word.spells("pxat") {
                return true
            }
        }
        return false
    }
}
