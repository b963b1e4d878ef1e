import Wire

/// The command table as a core reads it, several times a request: names by open addressing, and a profile each.
/// A core owns one; a global would be asked at every use whether it has been made already.
///
/// The slots are at most a third full. Not copyable, so that it is read where it lies.
@usableFromInline package struct CommandIndex: ~Copyable, Sendable {
    private static let slotBits: UInt64 = 10

    private let slots: [CommandID?]
    private let names: [PackedName]
    /// The names of up to eight letters again, which take one comparison each. A place without a command ends a search.
    @usableFromInline let shortNames: [(letters: UInt64, length: UInt32, id: CommandID?)]
    @usableFromInline let profiles: [CommandProfile]

    /// The index of all commands.
    package init() { self.init(hiding: []) }

    /// An index in which `find` does not know some commands.
    package init(hiding hidden: Set<CommandID>) {
        let specs = CommandTable.specs
        let mask = 1 << Int(Self.slotBits) - 1
        precondition(specs.count * 3 <= mask, "Names stay far apart: grow the slots with the commands.")
        precondition(MemoryLayout<CommandProfile>.size <= 16, "A profile is one sixteen-byte read.")
        let names = specs.map { PackedName(folding: $0.name.utf8) }
        var slots = [CommandID?](repeating: nil, count: mask + 1)
        for (name, spec) in zip(names, specs) where !hidden.contains(spec.id) {
            var slot = Int(truncatingIfNeeded: name.hash >> (64 - Self.slotBits))
            while slots[slot] != nil { slot = (slot + 1) & mask }
            slots[slot] = spec.id
        }
        var short = [(letters: UInt64, length: UInt32, id: CommandID?)](
            repeating: (0, 0, nil), count: Self.shortCount)
        for spec in specs
        where !hidden.contains(spec.id) && spec.name.utf8.count <= 8 && spec.name.allSatisfy(\.isLetter) {
            let letters = Self.uppercased(spec.name.utf8.reversed().reduce(0) { $0 << 8 | UInt64($1) })
            var place = Self.place(of: letters)
            while short[place].id != nil { place = (place + 1) % Self.shortCount }
            short[place] = (letters, UInt32(spec.name.utf8.count), spec.id)
        }
        shortNames = short
        self.slots = slots
        self.names = names
        profiles = specs.map(CommandProfile.init)
    }

    /// The command of this name in any mix of cases, or nil. Allocates nothing.
    @usableFromInline package func find(_ name: RawSpan) -> CommandID? {
        guard let packed = PackedName(name) else { return nil }
        var slot = Int(truncatingIfNeeded: packed.hash >> (64 - Self.slotBits))
        while let id = slots[slot] {
            if names[Int(id.rawValue)] == packed { return id }
            slot = (slot &+ 1) & (1 << Int(Self.slotBits) - 1)
        }
        return nil
    }

    /// The command that a request names, as `find` would answer for its first argument.
    @inlinable @inline(__always)
    package func find(namedBy request: Arguments) -> CommandID? {
        let name = request.ranges[0]
        let end = Int(name.offset) &+ Int(name.length)
        // One load that ends with the name. The bytes ahead of it are the request's header.
        if name.length &- 1 < 8, end >= 8 {
            let letters = Self.uppercased(request.bytes.word(at: end &- 8) &>> UInt64(64 &- 8 &* name.length))
            var place = Self.place(of: letters)
            while let id = shortNames[place].id {
                if shortNames[place].letters == letters, shortNames[place].length == name.length { return id }
                place = (place &+ 1) & (Self.shortCount &- 1)
            }
        }
        return find(request[0])
    }

    @inlinable static var shortCount: Int { 512 }

    @inlinable static func place(of letters: UInt64) -> Int {
        Int(truncatingIfNeeded: (letters &* 0x9E37_79B9_7F4A_7C15) >> 55)
    }

    /// Changes other bytes too, but makes a letter of none of them.
    @inlinable static func uppercased(_ word: UInt64) -> UInt64 { word & 0xDFDF_DFDF_DFDF_DFDF }

    /// The profile of a command.
    @inlinable package func profile(of id: CommandID) -> CommandProfile { profiles[Int(id.rawValue)] }
}
