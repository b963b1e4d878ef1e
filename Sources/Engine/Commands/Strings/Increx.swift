import Keyspace
import Wire

extension Strings {
    /// INCREX key [BYINT integer | BYFLOAT float] [SATURATE] [LBOUND min] [UBOUND max] [EX | PX | EXAT | PXAT time | PERSIST] [ENX]
    ///
    /// Replies with the value and with what was added. A sum outside the bounds changes nothing, unless SATURATE moves it inside.
    static func increx(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let options = try IncrexOptions(call)
        let id = try shard.writeString(call)
        var text = ByteBuffer()
        var encoding = Encoding.int
        reply.array(2)
        switch options.step {
        case .integer(let increment, let bounds):
            var old: Int64 = 0
            if let id {
                guard let value = Decimal.parse(shard.value(of: id)) else { throw .notInteger }
                old = value
            }
            let exact = Int128(old) + Int128(increment)
            let sum = min(max(Int64(clamping: exact), bounds.lowerBound), bounds.upperBound)
            let isAccepted = options.saturates || Int128(sum) == exact
            let (applied, overflows) = sum.subtractingReportingOverflow(old)
            if isAccepted, overflows { throw .message("ERR applied increment would overflow") }
            reply.integer(isAccepted ? sum : old)
            reply.integer(isAccepted ? applied : 0)
            guard isAccepted else { return }
            Decimal.append(sum, to: &text)
        case .float(let increment, let bounds):
            var old: Extended = 0
            if let id {
                guard let value = FloatText.parseExtended(shard.value(of: id)) else { throw .notFloat }
                guard value.isFinite else { throw .message("ERR value cannot be Infinity") }
                old = value
            }
            let sum = min(max(old + increment, bounds.lowerBound), bounds.upperBound)
            let isAccepted = options.saturates || sum == old + increment
            if isAccepted, !(sum - old).isFinite { throw .message("ERR applied increment would be Infinity") }
            reply.fixed(isAccepted ? sum : old)
            reply.fixed(isAccepted ? sum - old : 0)
            guard isAccepted else { return }
            FloatText.appendFixed(sum, to: &text)
            encoding = text.count > 44 ? .raw : .embstr
        }
        try store(text.bytes, encoding, replacing: id, options, call, on: &shard)
    }

    private static func store(
        _ text: RawSpan, _ encoding: Encoding, replacing id: EntryID?, _ options: IncrexOptions,
        _ call: borrowing Call,
        on shard: inout Shard
    ) throws(CommandError) {
        var (tag, hadExpiry) = (ItemTag(), false)
        if let id { (tag, hadExpiry) = (shard.tag(of: id), shard.expiry(of: id) != nil) }
        let deadline = options.keepsExistingExpiry && hadExpiry ? nil : options.deadline
        if let deadline, call.isOver(deadline, on: shard) {
            guard let id else { return }
            shard.remove(id, in: call.database)
            return shard.notify("del", .generic, call)
        }
        let change = deadline.map { ExpiryChange.at($0) } ?? (options.persists ? .clear : .keep)
        try shard.store(text, encoding, change, tag: tag, for: call, isUsed: true)
        shard.notify(encoding == .int ? "incrby" : "incrbyfloat", .string, call)
        if deadline != nil { shard.notify("expire", .generic, call) }
        if options.persists, hadExpiry { shard.notify("persist", .generic, call) }
    }
}

struct IncrexOptions {
    enum Step {
        case integer(Int64, bounds: ClosedRange<Int64>)
        case float(Extended, bounds: ClosedRange<Extended>)
    }

    private(set) var step = Step.integer(1, bounds: .min ... .max)
    private(set) var saturates = false
    private(set) var deadline: UnixMillis?
    private(set) var persists = false
    /// ENX
    private(set) var keepsExistingExpiry = false

    init(_ call: borrowing Call) throws(CommandError) {
        var (integer, float): (Int64?, Extended?) = (nil, nil)
        // Argument indices: how they are read depends on the kind of increment, which may come later.
        var (lower, upper): (Int?, Int?) = (nil, nil)
        var expiry = SetOptions(expiry: .none)
        var index = 2
        while index < call.arguments.count {
            let word = call.arguments[index]
            index += 1
            if word.spells("saturate"), !saturates {
                saturates = true
            } else if word.spells("enx"), !keepsExistingExpiry, !persists {
                keepsExistingExpiry = true
            } else if word.spells("persist"), expiry.expiry == .none, !keepsExistingExpiry {
                (expiry.expiry, persists) = (.persist, true)
            } else {
                guard index < call.arguments.count else { throw .syntax }
                if word.spells("byint"), integer == nil, float == nil {
                    integer = try call.integer(
                        at: index, else: "ERR Increment is not an integer or out of range")
                } else if word.spells("byfloat"), integer == nil, float == nil {
                    float = try call.extended(at: index, else: "ERR Increment is not a valid float")
                    if float?.isInfinite == true {
                        throw .message("ERR BYFLOAT increment cannot be Infinity")
                    }
                } else if word.spells("lbound"), lower == nil {
                    lower = index
                } else if word.spells("ubound"), upper == nil {
                    upper = index
                } else {
                    guard expiry.expiry == .none, let time = expiry.timed(by: word, at: index) else {
                        throw .syntax
                    }
                    expiry.expiry = time
                }
                index += 1
            }
        }
        if let float {
            var (low, high) = (-Extended.greatestFiniteMagnitude, Extended.greatestFiniteMagnitude)
            if let lower {
                low = max(low, try call.extended(at: lower, else: "ERR LBOUND is not a valid float"))
            }
            if let upper {
                high = min(high, try call.extended(at: upper, else: "ERR UBOUND is not a valid float"))
            }
            step = .float(float, bounds: try Self.bounds(low, high))
        } else {
            var (low, high) = (Int64.min, Int64.max)
            if let lower {
                low = try call.integer(at: lower, else: "ERR LBOUND is not an integer or out of range")
            }
            if let upper {
                high = try call.integer(at: upper, else: "ERR UBOUND is not an integer or out of range")
            }
            step = .integer(integer ?? 1, bounds: try Self.bounds(low, high))
        }
        if keepsExistingExpiry, expiry.expiry == .none {
            throw .message("ERR ENX flag requires an expiration")
        }
        deadline = try expiry.deadline(call)
    }

    private static func bounds<Number: Comparable>(_ low: Number, _ high: Number) throws(CommandError)
        -> ClosedRange<Number>
    {
        guard low <= high else { throw .message("ERR LBOUND can't be greater than UBOUND") }
        return low...high
    }

    /// Whether a request has BYFLOAT. All other arguments behind the key are options or numbers.
    static func addsFloat(_ arguments: borrowing Arguments) -> Bool {
        for index in stride(from: 2, to: arguments.count, by: 1) where arguments[index].spells("byfloat") {
            return true
        }
        return false
    }
}

extension Call {
    fileprivate func extended(at index: Int, else text: StaticString) throws(CommandError) -> Extended {
        guard let value = FloatText.parseExtended(arguments[index]) else { throw .message(text) }
        return value
    }
}

extension ReplyWriter {
    /// A number as INCRBYFLOAT stores it, which may have thousands of digits; in RESP3 a double.
    fileprivate mutating func fixed(_ value: Extended) {
        guard version == .v2 else { return number { FloatText.appendFixed(value, to: &$0) } }
        var text = ByteBuffer()
        FloatText.appendFixed(value, to: &text)
        bulk(text.bytes)
    }
}
