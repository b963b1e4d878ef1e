import Wire

/// How a command divides among the cores that own its keys. Pipelines, transactions and replicas all go by this.
package enum Division: Equatable {
    /// One core has all that it needs.
    case whole(core: Int)
    /// Each owner runs it on its own keys: MSET, DEL, UNLINK, MGET, EXISTS or TOUCH.
    case byKey
    /// It reads on one core and writes on another, or needs more than its keys.
    case indivisible
    /// Its keys cannot be told, as of an MSET with a key and no value. Any core gives the error.
    case malformed

    /// - Parameter firstSlot: that of the profile's first key, if it is known.
    package init(
        _ command: CommandID, _ arguments: borrowing Arguments, _ profile: CommandProfile, coreCount: Int,
        stripeWidth: Int?, firstSlot: Slot? = nil
    ) {
        switch profile.route {
        case .connection: self = .indivisible
        case .everyShard: self = coreCount == 1 ? .whole(core: 0) : .indivisible
        case .firstKey, .eachKey, .multiKey:
            let keys = command.keyIndices(in: arguments, profile)
            if keys.isEmpty || !profile.pairsUp(argumentCount: arguments.count) {
                self = .malformed
            } else if coreCount == 1 {
                self = .whole(core: 0)
            } else if command.readsUndeclaredKeys(arguments) {
                self = .indivisible
            } else {
                let known = keys[0] == Int(profile.keys.first) ? firstSlot : nil
                let core = (known ?? Slot.of(key: arguments[keys[0]])).owner(
                    amongCores: coreCount, stripeWidth: stripeWidth)
                self = .whole(core: core)
                for place in 1..<keys.count
                where Slot.of(key: arguments[keys[place]]).owner(
                    amongCores: coreCount, stripeWidth: stripeWidth)
                    != core
                {
                    self = profile.route == .multiKey ? .indivisible : .byKey
                    break
                }
            }
        }
    }
}
