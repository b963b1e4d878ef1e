import Commands
import Keyspace
import Testing
import Wire

/// A sender between two shards, with writes between its pieces.
@Suite struct KeyTransferTests {
    struct Kind: Sendable {
        /// `#` stands for a number.
        let fill: String
        let writes: [String]
        let read: String
    }

    static let kinds = [
        Kind(fill: "RPUSH k #", writes: ["LPOP k", "RPUSH k new#", "LSET k 2000 #"], read: "LRANGE k 0 -1"),
        Kind(
            fill: "ZADD k # m#", writes: ["ZPOPMAX k", "ZINCRBY k 0.5 m#"], read: "ZRANGE k 0 -1 WITHSCORES"),
        Kind(fill: "HSET k f# #", writes: ["HINCRBY k f# 1", "HDEL k f1#"], read: "HGETALL k"),
        Kind(fill: "XADD k #-1 f v", writes: ["XDEL k 2#-1", "XADD k 9000-# f w"], read: "XRANGE k - +"),
        Kind(fill: "APPEND k #", writes: ["APPEND k #", "SETRANGE k 9# x", "SETBIT k 7# 1"], read: "GET k"),
    ]

    private static func withArguments(_ words: [[UInt8]], _ body: (Arguments) -> Void) {
        var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
        for word in words {
            ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.count)))
            bytes += word
        }
        body(Arguments(bytes: bytes.span.raw, ranges: ranges.span))
    }

    private static func words(of request: RawSpan) -> [[UInt8]] {
        var parser = RequestParser()
        var (ranges, words) = ([ArgumentRange](), [[UInt8]]())
        _ = parser.next(request, limits: .default, appendingTo: &ranges)
        for range in ranges {
            words.append(request.extracting(Int(range.offset)..<Int(range.offset + range.length)).copied())
        }
        return words
    }

    private static func words(_ line: String, _ number: Int) -> [[UInt8]] {
        line.replacing("#", with: "\(number)").utf8.split(separator: 0x20).map(Array.init)
    }

    private func start(_ kind: Kind, on source: inout TestShard) -> KeySender {
        for number in 1...3000 { _ = source.reply(Self.words(kind.fill, number)) }
        let sender = KeySender(key: Array("k".utf8), in: source.database, window: 2)
        sender.limitPieces(toBytes: 2048)
        return sender
    }

    private func read(_ sender: KeySender, from source: inout TestShard) {
        guard var reader = sender.beginRead() else { return }
        let now = source.now
        let outcome = reader.read(on: &source.shard, at: now)
        sender.finishRead(reader, outcome, position: 0)
        var marker = ReplyWriter()
        KeySender.writeMarker(of: reader, to: &marker)
        Self.withArguments(Self.words(of: marker.buffer.bytes)) { sender.noteMarker($0) }
    }

    private func deliver(_ sender: KeySender, to target: inout TestShard) -> String {
        var request = ReplyWriter()
        sender.writeNext(to: &request, at: target.now)
        sender.acknowledge()
        return readable(target.reply(Self.words(of: request.buffer.bytes)))
    }

    @Test(arguments: kinds) func theCommittedKeyHasEveryWriteOnce(_ kind: Kind) throws {
        var source = try TestShard()
        var target = try TestShard()
        let sender = start(kind, on: &source)
        var step = 0
        while sender.state == .active, step < 1000 {
            #expect(target.run("DBSIZE") == ":0")
            read(sender, from: &source)
            step += 1
            for line in kind.writes + ["PEXPIREAT k 4000000000#00"] {
                let words = Self.words(line, step)
                _ = source.reply(words)
                Self.withArguments(words) { arguments in
                    guard let command = CommandTable.find(arguments[0]) else { return }
                    sender.noteWrite(command, arguments, keyIndex: 1)
                }
            }
            #expect(source.shard.checkInvariants() == [])
            while sender.hasCommand(journalPosition: 0) { #expect(deliver(sender, to: &target) == "+OK") }
        }
        #expect(sender.state == .committed && step > 3)
        for line in [kind.read, "PEXPIRETIME k", "KEYS *"] {
            let (expected, found) = (source.run(line), target.run(line))
            #expect(found == expected, "\(line)")
        }
        #expect(source.shard.checkInvariants() == [])
        #expect(target.shard.checkInvariants() == [])
    }

    @Test(arguments: kinds) func aFlushEndsTheTransfer(_ kind: Kind) throws {
        var source = try TestShard()
        var target = try TestShard()
        let sender = start(kind, on: &source)
        read(sender, from: &source)
        #expect(deliver(sender, to: &target) == "+OK")
        _ = source.run("FLUSHALL")
        read(sender, from: &source)
        #expect(sender.state == .cancelled || sender.state == .overrun)
        #expect(source.shard.checkInvariants() == [])
    }
}
