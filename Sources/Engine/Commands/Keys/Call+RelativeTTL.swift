import Wire

extension Call {
    /// The TTL that the call would count from its own time, in milliseconds; nil if it names none.
    package var relativeTTLMillis: Int64? {
        switch command {
        case .expire, .setex, .hexpire: return millis(at: 2, unit: 1000)
        case .pexpire, .psetex, .hpexpire, .restore: return millis(at: 2, unit: 1)
        case .set, .getex, .hsetex, .hgetex, .cas, .increx, .leaseSet:
            for index in stride(from: 2, to: arguments.count - 1, by: 1) {
                let unit: Int64 = arguments[index].spells("ex") ? 1000 : arguments[index].spells("px") ? 1 : 0
                if unit > 0, let found = millis(at: index + 1, unit: unit) { return found }
            }
            return nil
        default: return nil
        }
    }

    /// Whether it writes its key only if that is missing.
    package var claimsKey: Bool {
        guard command == .set else { return command == .setnx || command == .msetnx || command == .hsetnx }
        for index in stride(from: 3, to: arguments.count, by: 1) where arguments[index].spells("nx") {
            return true
        }
        return false
    }

    private func millis(at index: Int, unit: Int64) -> Int64? {
        guard let count = Decimal.parse(arguments[index]), count > 0 else { return nil }
        return min(count, .max / unit) * unit
    }
}
