import Keyspace
import Wire

extension CommandID {
    /// Whether this version understands the words of a write that a primary or an AOF repeats, as far as that can be told without
    /// the data. A later server may know more.
    /// - Parameter request: has a number of arguments that the command accepts.
    package func knowsOptions(of request: borrowing Arguments) -> Bool {
        if self == .set, request.count == 3 { return true }
        let call = Call(
            self, copy request, hash: .none, database: DatabaseIndex(rawValue: 0),
            now: UnixMillis(rawValue: 0),
            flags: .replays, stringLengthMax: Int(UInt32.max) >> 1, databaseCount: DatabaseIndex.countMax)
        do throws(CommandError) {
            try Self.parse(call)
            return true
        } catch {
            // COPY to another database looks like that without the selected one.
            if case .sameObject = error { return true }
            return false
        }
    }

    /// Runs the command's own parser. Commands whose arguments are all keys and values need no case.
    private static func parse(_ call: borrowing Call) throws(CommandError) {
        let count = call.arguments.count
        switch call.command {
        case .set:
            if count > 3 {
                _ = try SetOptions(call.arguments, from: 3, of: .set, isReplayed: true).deadline(call)
            }
        case .getex: _ = try SetOptions(call.arguments, from: 2, of: .getex).deadline(call)
        case .increx: _ = try IncrexOptions(call)
        case .delex: try require(count == 2 || count == 4 && ValueComparison(call.arguments[2]) != nil)
        case .mset, .msetnx: try require(count % 2 == 1)
        case .hset, .hmset: try require(count % 2 == 0)
        case .incrby, .decrby, .setex, .psetex, .setrange, .move, .lrem, .lset: _ = try call.integer(at: 2)
        case .setbit, .ltrim: _ = (try call.integer(at: 2), try call.integer(at: 3))
        case .hincrby: _ = try call.integer(at: 3)
        case .bitop: _ = try BitVerb(of: call)
        case .bitfield: _ = try FieldOperation.parse(call)
        case .copy: _ = try CopyOptions(call)
        case .restore, .restoreAsking: _ = (try RestoreOptions(call), try call.integer(at: 2))
        case .expire, .expireat, .pexpire, .pexpireat:
            _ = (try ExpiryConditions(call.arguments), try call.integer(at: 2))
        case .flushall, .flushdb, .swapdb: try require(!Keys.wouldFail(call))
        case .tagInvalidate, .tagInvalidatePrefix, .tagApply:
            _ = try TagRequest(parsing: call.command, call.arguments)
        case .trimslots: _ = try Keys.trimmedSlots(call)
        case .hexpire, .hexpireat, .hpexpire, .hpexpireat: _ = try Hashes.expiryArguments(call)
        case .hpersist, .hgetdel: _ = try Hashes.fields(call, from: 2)
        case .hsetex, .hgetex: try require(try FieldOptions(call).unknownIndex == nil)
        case .lpop, .rpop, .spop, .zpopmin, .zpopmax:
            try require(count <= 3)
            if count == 3 { _ = try call.integer(at: 2) }
        case .linsert: try require(call.arguments[2].spells("before") || call.arguments[2].spells("after"))
        case .zadd, .zincrby: try SortedSets.checkAddArguments(call)
        case .zunionstore, .zinterstore, .zdiffstore: try require(try AlgebraRequest(call).optionError == nil)
        case .geoadd: _ = try Geo.addArguments(call)
        case .georadius, .georadiusbymember, .geosearchstore: try require(try GeoQuery(call).refusal == nil)
        case .xadd, .xtrim: _ = try TrimOptions(call, isAdding: call.command == .xadd)
        case .xdel: _ = try call.streamIDs(from: 2)
        case .xack: _ = try call.streamIDs(from: 3)
        case .xdelex, .xackdel: _ = try call.streamIDs(in: DeletionOptions(call).ids)
        case .xnack: try require(try NackOptions(call).unknownIndex == nil)
        case .xclaim: try require(try ClaimOptions(call).unknownIndex == nil)
        case .xautoclaim: _ = try Streams.autoclaimArguments(call)
        case .xcfgset: _ = try Streams.producerLimits(call)
        case .xidmprecord: _ = try call.streamID(at: 4)
        case .xsetid: _ = try Streams.setIDArguments(call)
        case .xgroup: try Streams.checkGroupArguments(call)
        case .function: try require(isFunctionChange(call.arguments))
        default: _ = try CommandBody.all[Int(call.command.rawValue)]?.spanning?.init(call, version: .v2)
        }
    }

    private static func require(_ condition: Bool) throws(CommandError) {
        guard condition else { throw .syntax }
    }

    private static func isFunctionChange(_ words: borrowing Arguments) -> Bool {
        let count = words.count
        switch CommandTable.namedSubcommand(of: .function, words) {
        case .functionDelete: return count == 3
        case .functionFlush:
            return count == 2 || count == 3 && (words[2].spells("sync") || words[2].spells("async"))
        case .functionLoad:
            guard count >= 3 else { return false }
            for index in 2..<count - 1 where !words[index].spells("replace") { return false }
            let code = words[count - 1]
            return code.byteCount > 5 && code.extracting(0..<5).text.lowercased() == "#!lua"
        case .functionRestore:
            guard count == 4 else { return count == 3 }
            return words[3].spells("append") || words[3].spells("flush") || words[3].spells("replace")
        default: return false
        }
    }
}
