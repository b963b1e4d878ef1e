import Keyspace
import Memcached
import Wire

extension ItemOperation {
    /// Writes the Memcached response: as one bulk string, which is empty if there is none, or in the framing that the writer offers.
    func write(_ status: Status, _ call: borrowing Call, _ shard: inout Shard, reply: inout ReplyWriter) {
        if reply.framing == .memcachedBinary, status == .done {
            BinaryResponse.writeStored(cas: version, into: &reply.buffer)
            return reply.framing = .resp
        }
        if request.verb == .gat || request.verb == .gats {
            guard let id else { return reply.noItem() }
            return reply.item(
                id, of: &shard, key: call.key, flags: shard.tag(of: id).clientFlags,
                version: request.verb == .gats ? version : nil)
        }
        let start = reply.buffer.count
        var shown: EntryID?
        if status == .notNumeric {
            reply.buffer.appendLine("CLIENT_ERROR cannot increment or decrement non-numeric value")
        } else if request.verb == .me {
            describe(call, shard, &reply.buffer)
        } else if request.verb.isMeta {
            shown = writeMetaLine(status, call, shard, &reply.buffer)
        } else {
            shown = writeTextLine(status, &reply.buffer)
        }
        reply.endItem(from: start, showing: shown, of: &shard)
    }

    /// Returns the entry whose value follows the line.
    private func writeTextLine(_ status: Status, _ text: inout ByteBuffer) -> EntryID? {
        switch (request.verb, status) {
        case (_, .notFound): text.appendLine("NOT_FOUND")
        case (_, .notStored): text.appendLine("NOT_STORED")
        case (_, .conflict): text.appendLine("EXISTS")
        case (.incr, _), (.decr, _): return id
        case (.touch, _): text.appendLine("TOUCHED")
        case (.delete, _): text.appendLine("DELETED")
        default: text.appendLine("STORED")
        }
        return nil
    }

    /// Returns the entry whose value follows the line.
    private func writeMetaLine(
        _ status: Status, _ call: borrowing Call, _ shard: borrowing Shard, _ text: inout ByteBuffer
    ) -> EntryID? {
        // Only the reply tells the client that a counter has begun anew.
        if request.has("q"), status == (request.verb == .mg ? .notFound : .done),
            !hasCreatedCounter || !request.has("v")
        {
            return nil
        }
        let entry = status == .done && request.verb != .md ? id : nil
        let shown = request.has("v") && !isUnchanged ? entry : nil
        if let shown {
            text.field("VA ", shard.value(of: shown).byteCount)
        } else {
            let code: StaticString =
                switch status {
                case .done: "HD"
                case .notFound: request.verb == .mg ? "EN" : "NF"
                case .notStored, .notNumeric: "NS"
                case .conflict: "EX"
                }
            text.append(code)
        }
        if call.arguments.count > 3 { writeFlags(of: entry, call, shard, &text) }
        if request.verb == .mg, let entry {
            if shard.isLeased(entry, for: call), !hasWonLease { text.append(" Z" as StaticString) }
            if shard.isStale(entry, at: call.now) { text.append(" X" as StaticString) }
            if hasWonLease { text.append(" W" as StaticString) }
        }
        text.appendLine("")
        return shown
    }

    /// In the order of the request.
    private func writeFlags(
        of entry: EntryID?, _ call: borrowing Call, _ shard: borrowing Shard, _ text: inout ByteBuffer
    ) {
        let options = call.arguments[3]
        var tokens = Tokens()
        while let token = tokens.next(in: options) {
            switch (Unicode.Scalar(options.byte(at: token.lowerBound)), entry) {
            case ("O", _):
                text.append(UInt8(ascii: " "))
                text.append(options.extracting(token))
            case ("k", _):
                text.append(" k" as StaticString)
                writeKey(call, &text)
                if request.has("b") { text.append(" b" as StaticString) }
            case ("c", .some): text.field(" c", version)
            case ("c", nil) where request.verb == .ms: text.field(" c", 0)
            case ("f", let entry?): text.field(" f", shard.tag(of: entry).clientFlags)
            case ("s", let entry?): text.field(" s", shard.valueLength(of: entry))
            case ("h", .some): text.field(" h", before?.wasFetched == true ? 1 : 0)
            case ("l", .some):
                if let seconds = before == nil ? 0 : before?.idleSeconds { text.field(" l", seconds) }
            case ("t", let entry?):
                let isOld = before != nil && request.hasBeforeTouch("t")
                text.field(" t", secondsLeft(isOld ? before?.expiry : shard.expiry(of: entry), call))
            default: break
            }
        }
    }

    /// The response to `me`.
    private func describe(_ call: borrowing Call, _ shard: borrowing Shard, _ text: inout ByteBuffer) {
        guard let id else { return text.appendLine("EN") }
        text.append("ME " as StaticString)
        writeKey(call, &text)
        text.field(" exp=", secondsLeft(shard.expiry(of: id), call))
        if let seconds = shard.secondsSinceAccess(of: id, at: call.now) { text.field(" la=", seconds) }
        text.field(" cas=", version)
        text.field(shard.wasFetched(id) ? " fetch=yes size=" : " fetch=no size=", shard.bytes(of: id))
        text.appendLine("")
    }

    private func writeKey(_ call: borrowing Call, _ text: inout ByteBuffer) {
        if request.has("b") { Base64.encode(call.key, into: &text) } else { text.append(call.key) }
    }

    /// Rounded up; -1 for never.
    private func secondsLeft(_ expiry: UnixMillis?, _ call: borrowing Call) -> Int64 {
        guard let expiry else { return -1 }
        return expiry.rawValue > call.presentMillis
            ? (expiry.rawValue - call.presentMillis - 1) / 1000 + 1 : 0
    }
}

extension ByteBuffer {
    fileprivate mutating func field(_ prefix: StaticString, _ number: some BinaryInteger) {
        append(prefix)
        Decimal.append(Int64(clamping: number), to: &self)
    }
}
