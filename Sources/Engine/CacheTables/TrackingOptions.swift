import Wire

/// What `CLIENT TRACKING ON` has asked for.
package struct TrackingOptions: Equatable, Sendable {
    package enum Mode: Sendable { case everyRead, optIn, optOut, broadcast }

    /// An error reply, in Redis's words where Redis has the error.
    package struct Refusal: Error, Equatable {
        package let text: String
        init(_ text: String) { self.text = text }
    }

    /// Per client.
    package static var prefixCountMax: Int { 1024 }
    package static var prefixBytesMax: Int { 1024 }

    package var mode = Mode.everyRead
    package var skipsOwnWrites = false
    /// The ID of the client that receives the invalidations; 0 for the tracking client itself.
    package var redirect: Int64 = 0
    /// Sorted. Not empty in broadcast mode, where the empty prefix stands for all keys.
    package var prefixes: [[UInt8]] = []

    package init() {}

    /// The options after `CLIENT TRACKING` with these words; nil for OFF.
    package static func parse(_ words: [[UInt8]], current: TrackingOptions?) throws(Refusal)
        -> TrackingOptions?
    {
        var options = TrackingOptions()
        var modes: Set<Mode> = []
        var rest = words.dropFirst()
        while let word = rest.popFirst() {
            switch keyword(word) {
            case "bcast": modes.insert(.broadcast)
            case "optin": modes.insert(.optIn)
            case "optout": modes.insert(.optOut)
            case "noloop": options.skipsOwnWrites = true
            case "prefix" where !rest.isEmpty: options.prefixes.append(rest.removeFirst())
            case "redirect" where !rest.isEmpty:
                guard options.redirect == 0 else {
                    throw Refusal("ERR A client can only redirect to a single other client")
                }
                let digits = rest.removeFirst()
                guard let id = Decimal.parse(digits.span.raw) else {
                    throw Refusal("ERR value is not an integer or out of range")
                }
                guard id > 0 else { throw missingTarget }
                options.redirect = id
            default: throw Refusal("ERR syntax error")
            }
        }
        switch words.first.map(keyword) {
        case "off": return nil
        case "on": break
        default: throw Refusal("ERR syntax error")
        }
        try options.setMode(modes, current: current?.mode)
        if options.mode == .broadcast { try options.join(current?.prefixes ?? []) }
        return options
    }

    package static var missingTarget: Refusal {
        Refusal("ERR The client ID you want redirect to does not exist")
    }

    private mutating func setMode(_ modes: Set<Mode>, current: Mode?) throws(Refusal) {
        let isBroadcast = modes.contains(.broadcast)
        let advice =
            "before disabling tracking for this client, and then re-enabling it with a different mode."
        if !isBroadcast, !prefixes.isEmpty {
            throw Refusal("ERR PREFIX option requires BCAST mode to be enabled")
        }
        if let current, (current == .broadcast) != isBroadcast {
            throw Refusal("ERR You can't switch BCAST mode on/off \(advice)")
        }
        guard modes.count <= 1 else {
            throw Refusal(
                isBroadcast
                    ? "ERR OPTIN and OPTOUT are not compatible with BCAST"
                    : "ERR You can't specify both OPTIN mode and OPTOUT mode")
        }
        mode = modes.first ?? .everyRead
        if (mode, current) == (.optIn, .optOut) || (mode, current) == (.optOut, .optIn) {
            throw Refusal("ERR You can't switch OPTIN/OPTOUT mode \(advice)")
        }
    }

    private mutating func join(_ existing: [[UInt8]]) throws(Refusal) {
        guard prefixes.count + existing.count <= Self.prefixCountMax,
            prefixes.allSatisfy({ $0.count <= Self.prefixBytesMax })
        else {
            throw Refusal(
                "ERR a client may track \(Self.prefixCountMax) prefixes of up to \(Self.prefixBytesMax) bytes"
            )
        }
        for (index, prefix) in prefixes.enumerated() {
            for (others, kind) in [
                (existing[...], "an existing"), (prefixes[(index + 1)...], "another provided"),
            ] {
                guard let other = others.first(where: { $0.starts(with: prefix) || prefix.starts(with: $0) })
                else { continue }
                let (new, old) = (
                    String(decoding: prefix, as: UTF8.self), String(decoding: other, as: UTF8.self)
                )
                throw Refusal(
                    "ERR Prefix '\(new)' overlaps with \(kind) prefix '\(old)'. Prefixes for a single client must not overlap."
                )
            }
        }
        prefixes = Set(existing + (prefixes.isEmpty ? [[]] : prefixes)).sorted {
            $0.lexicographicallyPrecedes($1)
        }
    }

    private static func keyword(_ word: [UInt8]) -> String {
        String(decoding: word.prefix(16), as: UTF8.self).lowercased()
    }
}
