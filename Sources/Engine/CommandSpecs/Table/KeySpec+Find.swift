import Wire

extension KeySpec {
    /// The indices of this spec's keys in a request whose name is argument `start`. Empty where the request is malformed.
    func indices(in arguments: borrowing Arguments, from start: Int = 0) -> KeyIndices {
        let (begin, count) = (start + first, arguments.count)
        switch search {
        case .range:
            let end = last < 0 ? count + last + 1 : min(begin + last + 1, count)
            return KeyIndices(first: begin, end: end, step: step)
        case .counted:
            guard begin < count, let keys = Decimal.parse(arguments[begin]), keys > 0,
                keys <= (count - begin - 1) / step
            else { return .none }
            return KeyIndices(first: begin + 1, end: begin + 1 + Int(keys) * step, step: step)
        case .undeclared: return .none
        case .streams:
            // From the first option, since a group or a consumer may be called "streams".
            var index = start + 1
            while index < count, !arguments[index].spells("streams") {
                index += arguments[index].spells("group") ? 3 : 1
            }
            let rest = count - index - 1
            guard rest > 0, rest % 2 == 0 else { return .none }
            return KeyIndices(first: index + 1, end: index + 1 + rest / 2, step: 1)
        case .option(let skipping):
            var (index, found) = (begin, KeyIndices.none)
            while index + 1 < count {
                let word = arguments[index]
                if word.spells("store") || word.spells("storedist") {
                    found = KeyIndices(first: index + 1, end: index + 2, step: 1)
                    index += 1
                }
                for (option, values) in skipping where word.isWord(option) { index += values }
                index += 1
            }
            return found
        }
    }
}

extension RawSpan {
    /// Whether the bytes are this word, given in upper case, in any letter case.
    fileprivate func isWord(_ word: String) -> Bool {
        guard byteCount == word.utf8.count else { return false }
        for (offset, letter) in word.utf8.enumerated() where byte(at: offset) & ~0x20 != letter {
            return false
        }
        return true
    }
}

extension CommandID {
    /// The arguments of a request that are routed and locked as keys, in order. Allocates nothing.
    package func keyIndices(in arguments: borrowing Arguments) -> KeyIndices {
        keyIndices(in: arguments, CommandTable.profile(of: self))
    }

    /// The indices of a request's keys, for a caller that has the command's profile at hand.
    @inline(__always)
    package func keyIndices(in arguments: borrowing Arguments, _ profile: CommandProfile) -> KeyIndices {
        profile.flags.contains(.movableKeys)
            ? movableKeyIndices(in: arguments) : profile.keyIndices(argumentCount: arguments.count)
    }

    /// The arguments whose slots say which node of a cluster runs a request. WATCH, MEMORY USAGE and shard channels have some too.
    package func slotKeyIndices(in arguments: borrowing Arguments) -> KeyIndices {
        let isUsage = self == .memory && arguments.count > 2 && arguments[1].spells("usage")
        let model: CommandID =
            switch self {
            case .watch, .ssubscribe, .sunsubscribe: .mget
            case .spublish: .get
            case .clusterscan where !arguments[1].spells("0"): .get
            default: isUsage ? .object : self
            }
        return model.keyIndices(in: arguments)
    }

    private func movableKeyIndices(in arguments: borrowing Arguments) -> KeyIndices {
        // MIGRATE finds and locks its keys itself.
        guard self != .migrate else { return .none }
        let specs = Self.keySpecs[Int(rawValue)]
        var indices = specs[specs.count - 1].indices(in: arguments)
        if specs.count > 1, specs[0].first < arguments.count { indices.leading = specs[0].first }
        return indices
    }

    /// The arguments of a request that are keys to which it may add data. No command has more than one run of them. Allocates nothing.
    package func grownKeyIndices(in arguments: borrowing Arguments) -> KeyIndices {
        if isContainer, arguments.count > 1,
            let subcommand = CommandTable.namedSubcommand(of: self, arguments)
        {
            return CommandTable.spec(of: subcommand).growingKeys.indices(in: arguments)
        }
        guard self != .bitfield || !CommandSpec.onlyGets(arguments, from: 2) else { return .none }
        return Self.growingKeys[Int(rawValue)].indices(in: arguments)
    }

    private static let growingKeys = CommandTable.specs.map(\.growingKeys)

    /// Whether a small request can store a large value: it names an offset, or copies from other keys.
    package var mayOutgrowRequest: Bool {
        switch self {
        case .setbit, .setrange, .bitfield, .bitop, .copy, .sort, .pfmerge, .sunionstore, .sinterstore,
            .sdiffstore, .zunionstore, .zinterstore, .zdiffstore, .zrangestore, .geosearchstore, .georadius,
            .georadiusbymember:
            true
        default: false
        }
    }

    /// Whether a request reads keys that it does not name: SORT with a pattern behind BY or GET.
    package func readsUndeclaredKeys(_ arguments: borrowing Arguments) -> Bool {
        (self == .sort || self == .sortRO) && Self.sortOption(arguments) { _ in true } != nil
    }

    /// The error of a cluster node for a SORT with a pattern that may name keys of another hash slot.
    package func crossSlotPatternError(_ arguments: borrowing Arguments) -> String? {
        guard self == .sort || self == .sortRO else { return nil }
        let slot = Slot.of(key: arguments[1])
        let index = Self.sortOption(arguments) { pattern in
            // Only a whole hash tag before the `*` fixes the slot.
            let fixed = pattern.copied().prefix { $0 != UInt8(ascii: "*") }
            guard let open = fixed.firstIndex(of: UInt8(ascii: "{")),
                let close = fixed[open...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
            else { return true }
            return Slot.of(key: pattern) != slot
        }
        guard let index else { return nil }
        return
            "ERR \(arguments[index].text.uppercased()) option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots."
    }

    /// The index of the first BY or GET with a pattern that has a `*` and passes the test.
    private static func sortOption(_ arguments: borrowing Arguments, where test: (RawSpan) -> Bool) -> Int? {
        var index = 2
        while index + 1 < arguments.count {
            let word = arguments[index]
            let takesPattern = word.spells("by") || word.spells("get")
            let pattern = arguments[index + 1]
            if takesPattern,
                (0..<pattern.byteCount).contains(where: { pattern.byte(at: $0) == UInt8(ascii: "*") }),
                test(pattern)
            {
                return index
            }
            index += takesPattern || word.spells("store") ? 2 : 1
        }
        return nil
    }

    private static let keySpecs = CommandTable.specs.map(\.keySpecs)
}

extension CommandSpec {
    /// Every key of a request with what happens to it. Shard channels have the flag `notKey`.
    /// - Parameter start: the index of the command's name.
    package func keys(in arguments: borrowing Arguments, from start: Int = 0)
        -> [(index: Int, flags: KeyFlags)]
    {
        if id == .migrate {
            return MigrateRequest(arguments, from: start).keys.map { ($0, [.readWrite, .access, .delete]) }
        }
        var keys: [(index: Int, flags: KeyFlags)] = []
        for spec in keySpecs {
            let flags = spec.flags.contains(.variable) ? flags(of: spec, arguments, start) : spec.flags
            // STORE and STOREDIST name one key between them.
            for index in spec.indices(in: arguments, from: start) where keys.last?.index != index {
                keys.append((index, flags))
            }
        }
        return keys
    }

    /// The keys to which the command may add data. Not optional, so that a lookup copies nothing.
    fileprivate var growingKeys: KeySpec {
        guard !flags.isDisjoint(with: .addingData) else { return .undeclared([]) }
        return keySpecs.first { !$0.flags.isDisjoint(with: [.insert, .update]) } ?? .undeclared([])
    }

    /// SET reads only where it is told to, BITFIELD writes only where one of its operations does.
    private func flags(of spec: KeySpec, _ arguments: borrowing Arguments, _ start: Int) -> KeyFlags {
        switch id {
        case .set:
            for index in start + 3..<max(arguments.count, start + 3)
            where arguments[index].spells("get") || ValueComparison(arguments[index]) != nil {
                return [.readWrite, .access, .update]
            }
            return [.overwrite, .update]
        // A comparison tells something about the value.
        case .delex:
            return arguments.count > start + 2 ? [.readWrite, .access, .delete] : [.remove, .delete]
        case .bitfield where Self.onlyGets(arguments, from: start + 2): return [.readOnly, .access]
        default: return spec.flags.subtracting(.variable)
        }
    }

    /// True if every operation of a BITFIELD is a well-formed GET.
    fileprivate static func onlyGets(_ arguments: borrowing Arguments, from first: Int) -> Bool {
        var index = first
        while index < arguments.count {
            let rest = arguments.count - index - 1
            if arguments[index].spells("get"), rest >= 2 {
                index += 3
            } else if arguments[index].spells("overflow"), rest >= 1 {
                index += 2
            } else {
                return false
            }
        }
        return true
    }
}
