import Wire

extension SlotMigrations {
    /// Returns false for a subcommand that is left to the cluster machine.
    func execute(_ command: ClusterCommand, reply: inout ReplyWriter) throws(CommandFailure) -> Bool {
        switch command.name {
        case "migrateslots":
            exports += try jobs(from: command.arguments[...])
            reply.ok()
        case "cancelslotmigrations":
            try cancel()
            reply.ok()
        case "getslotmigrations": writeJobs(into: &reply)
        case "syncslots": reply.status(try synchronize(command))
        case "setslot" where !isIdle:
            throw CommandFailure(
                "SETSLOT is not allowed during a slot migration; see CLUSTER GETSLOTMIGRATIONS")
        default: return false
        }
        return true
    }

    func ranges(_ ends: ArraySlice<String>) throws(CommandFailure) -> SlotSet {
        guard !ends.isEmpty, ends.count % 2 == 0 else {
            throw CommandFailure("each slot range needs a start and an end")
        }
        return try machine.slots(in: ClusterCommand(name: "slotsrange", arguments: Array(ends)))
    }

    /// SLOTSRANGE first last ... NODE id [SLOTSRANGE ...] [MAXRATE bytes-per-second]
    private func jobs(from arguments: ArraySlice<String>) throws(CommandFailure) -> [SlotExport] {
        var (words, rate, jobs) = (arguments, 0, [SlotExport]())
        if words.dropLast().last?.lowercased() == "maxrate" {
            guard let number = Int(words.removeLast()), number >= 0 else {
                throw CommandFailure("MAXRATE must be a number of bytes per second")
            }
            (rate, words) = (number, words.dropLast())
        }
        guard incoming == nil else { throw CommandFailure("Cannot migrate: this node is importing slots") }
        repeat {
            guard words.popFirst()?.lowercased() == "slotsrange",
                let end = words.firstIndex(where: { $0.lowercased() == "node" }),
                end + 1 < words.endIndex
            else { throw .syntax }
            let (slots, target) = (try ranges(words[..<end]), try machine.member(named: words[end + 1]))
            words = words[(end + 2)...]
            let job = SlotExport(
                name: NodeID(using: &machine.random).description, slots: slots, source: machine.id,
                target: target.id, in: self)
            job.bytesPerSecond = rate
            if let reason = obstacle(to: job) ?? conflict(of: job, to: target, with: exports + jobs) {
                throw CommandFailure("Cannot migrate: \(reason)")
            }
            jobs.append(job)
        } while !words.isEmpty
        return jobs
    }

    private func conflict(of job: SlotExport, to target: Member, with others: [SlotExport]) -> String? {
        if target === machine.myself { return "the target is this node" }
        if !target.isCoronet {
            return "the target is not known to be a Coronet node; use SETSLOT and MIGRATE"
        }
        if others.count >= Self.queueMax { return "at most \(Self.queueMax) migrations can be queued" }
        return others.compactMap { $0.slots.intersection(job.slots).first }.first.map {
            "slot \($0) is already migrating"
        }
    }

    /// A job that has committed runs to its end.
    private func cancel() throws(CommandFailure) {
        guard !isIdle else {
            throw CommandFailure("No slot migration is in progress")
        }
        if let job = incoming { abort(job, because: MigrationJob.cancelled) }
        for job in exports.reversed() where job.stage < .committing {
            job.failure = MigrationJob.cancelled
            finish(job)
        }
    }

    private func writeJobs(into reply: inout ReplyWriter) {
        reply.array(exports.count + (incoming == nil ? 0 : 1) + history.count)
        for job in exports.reversed() { write(job, state: "\(job.stage)", into: &reply) }
        if let job = incoming { write(job, state: "\(job.stage)", into: &reply) }
        for job in history {
            let state = job.failure.map { $0 == MigrationJob.cancelled ? "cancelled" : "failed" }
            write(job, state: state ?? "success", into: &reply)
        }
    }

    private func write(_ job: MigrationJob, state: String, into reply: inout ReplyWriter) {
        let ranges = job.slots.ranges.map { "\($0.lowerBound)-\($0.upperBound)" }.joined(separator: " ")
        let texts: [(String, String)] = [
            ("name", job.name), ("operation", job is SlotExport ? "EXPORT" : "IMPORT"),
            ("slot_ranges", ranges),
            ("target_node", job.target.description), ("source_node", job.source.description),
            ("state", state),
            ("message", job.failure ?? ""),
        ]
        let created = Int((job.createdAt + machine.wallOffset) / 1000)
        let numbers: [(String, Int)] = [
            ("create_time", created), ("keys_sent", job.keysSent), ("bytes_sent", job.bytesSent),
        ]
        reply.map(texts.count + numbers.count)
        for (name, text) in texts {
            reply.bulk(name)
            reply.bulk(text)
        }
        for (name, number) in numbers {
            reply.bulk(name)
            reply.integer(number)
        }
    }
}
