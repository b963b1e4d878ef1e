import Configuration

extension BenchOptions {
    /// Every option by its name on the command line, in its order. A password is only said to be there.
    var fields: [(String, JSON)] {
        let target: [(String, JSON)] = [
            ("host", .text(host)), ("port", .integer(Int(port))),
            ("socket", socket.map { .text($0) } ?? .null), ("protocol", .text(wire.rawValue)),
            ("cluster", .flag(cluster)), ("password", password == nil ? .null : .text("(given)")),
            ("cpus", .text(cpus.map { "\($0)" }.joined(separator: ","))),
            ("connections", .integer(connections)),
        ]
        if let replay {
            return target + [
                ("replay", .text(replay.path)),
                ("speed", replay.speed.map { .rounded($0, digits: 6) } ?? .text("max")),
                ("compare", replay.compared.map { .text("\($0)") } ?? .null),
            ]
        }
        return target + [
            ("pipeline", .integer(pipeline)),
            ("rate", rate.map { .rounded($0, digits: 6) } ?? .null), ("poisson", .flag(poisson)),
            ("spin", .flag(spin)),
            ("probe-cpus", probeCPUs.map { .text($0.map { "\($0)" }.joined(separator: ",")) } ?? .null),
            ("p99-under", p99BoundNanos.map { .text(SearchReport.time($0)) } ?? .null),
            ("duration", requests == nil ? .rounded(duration, digits: 6) : .null),
            ("requests", requests.map { .integer($0) } ?? .null), ("warmup", .rounded(warmup, digits: 6)),
            ("keys", .integer(keys)), ("key-prefix", .text(keyPrefix)),
            ("key-size", keySize.map { .integer($0) } ?? .null),
            ("distribution", .text(distribution.description)), ("value-size", .text(valueSizes.description)),
            ("mix", commands.isEmpty ? .text(mix.description) : .null), ("mget-keys", .integer(mgetKeys)),
            ("ttl", .integer(ttl)), ("command", .texts(commands.map(\.description))),
            ("populate", .flag(populate)), ("verify", .flag(verify)), ("seed", .text("\(seed)")),
        ]
    }
}
