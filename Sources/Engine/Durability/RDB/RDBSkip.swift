// Passing over values without understanding them: to find where they end, also of types that this version does not hold.
extension RDBCursor {
    /// Passes over a value.
    mutating func skipValue(type: UInt8, version: Int) throws(RDBError) {
        switch type {
        case 0, 9, 10, 11, 12, 13, 16, 17, 20, 23: _ = try string()
        case 1...5, 14, 18, 22, 24:
            if type == 24 { try skip(8) }
            for _ in 0..<(try count()) { try skipElement(type: type, version: version) }
        case 7: try skipModule()
        case 15, 19, 21, 26, 27:
            var layout = RDBLayout(type: type, version: version)
            while !layout.isComplete { try layout.skip(&self) }
        case 25:
            try skip(8)
            _ = try string()
        case 28: try skipArray()
        default: throw .typeNotHeld(type)
        }
    }

    /// Passes over a member, a field with its value, or a node of a list.
    @inline(__always)
    mutating func skipElement(type: UInt8, version: Int) throws(RDBError) {
        let isValkeyHash = type == 22 && version == RDB.valkeyVersion
        // How a node is packed, or a field's deadline.
        if type >= 18, !isValkeyHash { _ = try length() }
        _ = try string()
        switch type {
        case 3:
            // One byte says how long the score's text is; the last three values stand for NaN and the infinities.
            let length = try byte()
            if length < 253 { try skip(Int(length)) }
        case 5: try skip(8)
        case 4, 22, 24:
            _ = try string()
            if isValkeyHash { try skip(8) }
        default: break
        }
    }

    /// A module's data: its name, then parts that say of what kind they are, up to kind 0.
    mutating func skipModule() throws(RDBError) {
        _ = try length()
        while true {
            switch try length() {
            case 0: return
            case 1, 2: _ = try length()
            case 3: try skip(4)
            case 4: try skip(8)
            case 5: _ = try string()
            case let kind: throw .value("a module's data has a part of the unknown kind \(kind)")
            }
        }
    }

    /// Which messages each producer has sent lately, so that none is taken twice.
    mutating func skipProducers() throws(RDBError) {
        for _ in 0..<2 { _ = try length() }
        for _ in 0..<(try count()) {
            _ = try string()
            for _ in 0..<(try count()) {
                _ = try string()
                for _ in 0..<2 { _ = try length() }
            }
        }
        for _ in 0..<2 { _ = try length() }
    }

    /// An array with gaps: each element says where it stands and of what kind it is.
    private mutating func skipArray() throws(RDBError) {
        let count = try count()
        if try length() != 0 { _ = try length() }
        for _ in 0..<count {
            _ = try length()
            switch try length() {
            case 0, 3: _ = try string()
            case 1, 2: try skip(8)
            case let kind: throw .value("an array has an element of the unknown kind \(kind)")
            }
        }
    }
}
