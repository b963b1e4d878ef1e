import ReplicationProtocol
import Testing
import Wire

private let someID = String(repeating: "ab", count: 20)

private func encoded(_ lines: String...) -> [UInt8] {
    lines.flatMap { line in
        let words = line.split(separator: " ")
        return Array(("*\(words.count)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()).utf8)
    }
}

/// Whole, byte by byte, and cut once at each index.
private func feedings(_ bytes: [UInt8]) -> [[[UInt8]]] {
    [bytes.map { [$0] }] + bytes.indices.map { [Array(bytes[..<$0]), Array(bytes[$0...])] }
}

struct HandshakeTests {
    private func actions(_ pieces: [[UInt8]], _ introduction: Handshake.Introduction) throws -> [Handshake
        .Action]
    {
        var handshake = Handshake(introduction)
        var input = ByteBuffer()
        var actions: [Handshake.Action] = []
        for piece in pieces {
            input.append(piece)
            while let action = try handshake.next(from: &input) { actions.append(action) }
        }
        return actions
    }

    @Test func authenticatesAndAsksForTheNextByte() throws {
        var introduction = Handshake.Introduction()
        (introduction.password, introduction.position) = ("secret", (someID, 41))
        for pieces in feedings(
            Array("-NOAUTH no\r\n+OK\r\n+OK\r\n+OK\r\n-ERR what\r\n\n\n+CONTINUE\r\n*1\r\n".utf8))
        {
            let found = try actions(pieces, introduction)
            #expect(found.first == .send(["AUTH", "secret"]))
            #expect(Array(found.suffix(2)) == [.send(["PSYNC", someID, "42"]), .resume(id: someID)])
        }
    }

    @Test(arguments: [
        "+CONTINUE", "+FULLRESYNC short 1", "+FULLRESYNC \(someID) -1", "-LOADING", "",
        String(repeating: "x", count: 5000),
    ])
    func refusesOtherRepliesToPsync(reply: String) {
        #expect(throws: ReplicationError.self) {
            try actions([Array("+PONG\r\n+OK\r\n+OK\r\n+OK\r\n\(reply)\r\n".utf8)], Handshake.Introduction())
        }
    }
}

struct SnapshotTransferTests {
    @Test(arguments: [("\n$8\r\npay\nloadrest", 4), ("$EOF:\(someID)\r\npay\nload\(someID)", 0)])
    func findsThePayload(text: String, restCount: Int) throws {
        for pieces in feedings(Array(text.utf8)) {
            var transfer = SnapshotTransfer()
            var input = ByteBuffer()
            var payload: [UInt8] = []
            for piece in pieces {
                input.append(piece)
                try transfer.take(from: &input) { payload += $0.copied() }
            }
            let rest = input.count
            #expect(transfer.isComplete && rest == restCount)
            #expect(payload == Array("pay\nload".utf8))
        }
    }
}

struct StreamScannerTests {
    private struct Outcome {
        var applied: [UInt8] = []
        var offsets: [Int] = []
        var wantsAck = false
        var error: String?
    }

    private func scan(_ pieces: [[UInt8]]) -> Outcome {
        var scanner = StreamScanner()
        var (input, outcome) = ([UInt8](), Outcome())
        do throws(ReplicationError) {
            for piece in pieces {
                input += piece
                while let batch = try scanner.next(
                    input.span.raw, judge: { $0[0].spells("set") ? .apply : .refuse(reason: "unknown") })
                {
                    for range in batch.commands { outcome.applied += input[range] }
                    outcome.offsets.append((outcome.offsets.last ?? 0) + batch.length)
                    outcome.wantsAck = outcome.wantsAck || batch.wantsAck
                    input.removeFirst(batch.length)
                }
            }
        } catch {
            outcome.error = error.text
        }
        return outcome
    }

    @Test func batchesEndOutsideTransactions() {
        let (before, block) = (encoded("SET a 1", "PING"), encoded("MULTI", "PING", "SET b 2", "EXEC"))
        let whole = before + block + encoded("REPLCONF GETACK *")
        let inside = before.count + 1..<before.count + block.count
        for pieces in feedings(whole + encoded("MULTI", "SET c 3")) {
            let outcome = scan(pieces)
            #expect(outcome.applied == encoded("SET a 1", "MULTI", "SET b 2", "EXEC"))
            #expect(outcome.offsets.last == whole.count && outcome.wantsAck)
            #expect(!outcome.offsets.contains { inside.contains($0) })
        }
    }

    @Test(arguments: [
        encoded("MULTI", "SET b 1", "HSET a b c", "EXEC"), encoded("MULTI", "MULTI"), Array("*0\r\n".utf8),
        Array("*1\r\n$3\r\nSETXX".utf8),
    ])
    func whatPrecedesAnErrorIsApplied(bad: [UInt8]) {
        for pieces in feedings(encoded("SET a 1") + bad + encoded("SET z 1")) {
            let outcome = scan(pieces)
            #expect(outcome.applied == encoded("SET a 1") && outcome.error != nil)
        }
    }
}
