import Synchronization

extension RegionContext {
    /// The fields of INFO regions.
    package func infoFields(journalEnd: Int64, nowMillis: Int64) -> [(name: String, value: String)] {
        let state = state.withLock { $0 }
        var fields = [
            ("region", identity.name),
            ("region_mode", state.role.active == identity.name ? "active" : "passive"),
            ("region_active", state.role.active ?? ""), ("region_epoch", "\(state.role.epoch)"),
            ("region_prefixes", "\(identity.prefixes.count)"),
            ("region_unread_bytes", "\(max(0, journalEnd - state.position))"),
        ]
        for (index, link) in state.links.enumerated() {
            var parts =
                "name=\(link.peer),address=\(link.address.unbracketed),state=\(link.state.rawValue),lag_ms=\(link.lagMillis),"
            parts +=
                "pending=\(link.pending),sent=\(link.sent),conflicts=\(link.conflicts),full_syncs=\(link.fullSyncs)"
            parts += ",up=\(link.state == .down || link.state == .stopped ? 0 : 1)"
            if let report = state.inbox.report(of: link.peer) {
                parts +=
                    ",incoming_lag_ms=\(report.lagMillis),heard_ms_ago=\(max(0, nowMillis - report.heardAtMillis))"
            }
            if let reason = link.reason {
                // It may quote the peer, and must stay one part of one line.
                let bytes = reason.utf8.map { (byte: UInt8) -> UInt8 in
                    byte == UInt8(ascii: ",") ? UInt8(ascii: ";") : (0x20...0x7E).contains(byte) ? byte : 0x20
                }
                parts += ",reason=\(String(decoding: bytes, as: UTF8.self))"
            }
            fields.append(("region_link\(index)", parts))
        }
        return fields
    }
}
