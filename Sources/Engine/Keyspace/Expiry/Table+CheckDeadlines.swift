import Memory

extension Table {
    /// What is wrong with the expiry index, in sentences.
    func checkDeadlines(_ addresses: AddressMap) -> [String] {
        var faults: [String] = []
        let found = directory == .none ? 0 : check(node: 1, level: 0, addresses, into: &faults)
        if found != expiringCount {
            faults.append("\(found) entries expire, but the table counts \(expiringCount)")
        }
        return faults
    }

    /// Returns how many entries below the node expire.
    private func check(node: Int, level: Int, _ addresses: AddressMap, into faults: inout [String]) -> Int {
        let handle = segment(at: (node - 1 << level) << (depth - level), addresses)
        let (segment, own) = (Segment(handle, addresses), bound(at: node, addresses))
        if segment.depth > level, level < depth {
            if own != min(bound(at: 2 * node, addresses), bound(at: 2 * node + 1, addresses)) {
                faults.append("expiry node \(node) is not the lower of its children")
            }
            return check(node: 2 * node, level: level + 1, addresses, into: &faults)
                + check(node: 2 * node + 1, level: level + 1, addresses, into: &faults)
        }
        var count = 0
        for home in 0..<Segment.homeCount {
            let bound = segment.bucket(home).deadlineBound
            if bound < own, !segment.hasEarlierHomes {
                faults.append("home \(home) of expiry node \(node) has an earlier bound than its segment")
            }
            var entries = HomeEntries(handle, home: home, addresses)
            while let id = entries.next(addresses) {
                let entry = Entry(id.handle, addresses)
                guard entry.header.isExpiring else { continue }
                count += 1
                if DeadlineBound(entry.expiry) < max(bound, own) {
                    faults.append("an entry in home \(home) of expiry node \(node) expires before its bound")
                }
            }
        }
        if count != segment.expiringCount || (count == 0) != (own == .never) {
            faults.append(
                "\(count) entries of expiry node \(node) expire; it counts \(segment.expiringCount), from \(own.rawValue) on"
            )
        }
        return count
    }
}
